//! A gateway at a loopback address of its own, which speaks the protocols that a test chooses.

use super::super::{announcements::GROUP, route::Route};
use axum::{
    Router,
    extract::State,
    http::{HeaderMap, StatusCode},
    routing::{get, post},
};
use bytes::BufMut;
use socket2::SockRef;
use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    sync::{Arc, Mutex, MutexGuard},
};
use tokio::{
    net::{TcpListener, UdpSocket},
    task::JoinSet,
    time::Instant,
};

pub const EXTERNAL: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 7);
const SERVICE: &str = "urn:schemas-upnp-org:service:WANPPPConnection:1";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Protocol {
    Pcp,
    NatPmp,
    Upnp,
}

/// A request for a mapping.
#[derive(Clone, Copy, Debug)]
pub struct Asked {
    pub at: Instant,
    pub external: u16,
    pub lifetime_s: u32,
}

pub struct Mapped {
    pub internal: u16,
    pub lifetime_s: u32,
    pub nonce: Vec<u8>,
}

pub struct Nat {
    pub external: Ipv4Addr,
    /// The longest lifetime that it grants for UDP, and for TCP.
    pub max_lifetime_s: [u32; 2],
    pub only_permanent: bool,
    pub silent: bool,
    /// By whether they are for TCP, and by external port.
    pub mappings: BTreeMap<(bool, u16), Mapped>,
    pub asked: Vec<Asked>,
    epoch_base_s: u32,
    started: Instant,
}

type Shared = Arc<Mutex<Nat>>;

pub struct Gateway {
    pub route: Route,
    nat: Shared,
    socket: Arc<UdpSocket>,
    _tasks: JoinSet<()>,
}

impl Gateway {
    pub async fn start(protocol: Protocol) -> Gateway {
        let [_, b, c, d] = getrandom::u32().unwrap().to_be_bytes();
        let ip = Ipv4Addr::new(127, b.clamp(1, 254), c, d);
        let nat = Arc::new(Mutex::new(Nat {
            external: EXTERNAL,
            max_lifetime_s: [u32::MAX; 2],
            only_permanent: false,
            silent: false,
            mappings: BTreeMap::new(),
            asked: Vec::new(),
            epoch_base_s: 1000,
            started: Instant::now(),
        }));
        let mut tasks = JoinSet::new();
        let port = if protocol == Protocol::Upnp {
            1900
        } else {
            5351
        };
        let socket = Arc::new(UdpSocket::bind((ip, port)).await.unwrap());
        let listener = TcpListener::bind((ip, 0)).await.unwrap();
        let web = listener.local_addr().unwrap();
        let found = format!("HTTP/1.1 200 OK\r\nLocation: http://{web}/root.xml\r\n\r\n");
        let routes = Router::new()
            .route("/root.xml", get(description))
            .route("/control", post(control))
            .with_state(nat.clone());
        tasks.spawn(async { axum::serve(listener, routes).await.unwrap() });
        let (state, udp) = (nat.clone(), socket.clone());
        tasks.spawn(async move {
            let mut packet = [0; 1100];
            while let Ok((length, from)) = udp.recv_from(&mut packet).await {
                let request = &packet[..length];
                let answer = match &mut *state.lock().unwrap() {
                    nat if nat.silent => continue,
                    nat => match protocol {
                        Protocol::Pcp => nat.pcp(request),
                        Protocol::NatPmp => nat.nat_pmp(request),
                        Protocol::Upnp => found.clone().into_bytes(),
                    },
                };
                udp.send_to(&answer, from).await.unwrap();
            }
        });
        let host = Ipv4Addr::LOCALHOST.into();
        Gateway {
            route: Route { gateway: ip, host },
            nat,
            socket,
            _tasks: tasks,
        }
    }

    pub fn nat(&self) -> MutexGuard<'_, Nat> {
        self.nat.lock().unwrap()
    }

    /// Multicasts its address as NAT-PMP does, on the loopback interface alone.
    pub async fn announce(&self) {
        let socket = SockRef::from(&*self.socket);
        socket.set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
        let packet = self.nat().nat_pmp(&[0, 0]);
        self.socket.send_to(&packet, GROUP).await.unwrap();
    }
}

impl Nat {
    pub fn restart(&mut self) {
        self.mappings.clear();
        (self.epoch_base_s, self.started) = (0, Instant::now());
    }

    /// Gives an external UDP port to another host.
    pub fn occupy(&mut self, external: u16) {
        let other = Mapped {
            internal: 1,
            lifetime_s: 0,
            nonce: Vec::new(),
        };
        self.mappings.insert((false, external), other);
    }

    fn epoch(&self) -> u32 {
        self.epoch_base_s + self.started.elapsed().as_secs() as u32
    }

    fn record(&mut self, external: u16, lifetime_s: u32) {
        let at = Instant::now();
        self.asked.push(Asked {
            at,
            external,
            lifetime_s,
        });
    }

    /// Grants or deletes a mapping as PCP and NAT-PMP do; returns its external port and lifetime.
    fn map(&mut self, tcp: bool, suggested: u16, mut wanted: Mapped) -> (u16, u32) {
        self.record(suggested, wanted.lifetime_s);
        self.mappings.retain(|key, held| {
            (key.0, held.internal, &held.nonce) != (tcp, wanted.internal, &wanted.nonce)
        });
        let lifetime_s = wanted.lifetime_s.min(self.max_lifetime_s[usize::from(tcp)]);
        if wanted.lifetime_s == 0 {
            return (0, 0);
        }
        let mut ports = suggested..u16::MAX;
        let external = ports.find(|&port| !self.mappings.contains_key(&(tcp, port)));
        wanted.lifetime_s = lifetime_s;
        self.mappings.insert((tcp, external.unwrap()), wanted);
        (external.unwrap(), lifetime_s)
    }

    fn nat_pmp(&mut self, request: &[u8]) -> Vec<u8> {
        let unsupported_version = request[0] != 0;
        let mut answer = vec![0, 0x80 | request[1], 0, unsupported_version.into()];
        answer.put_u32(self.epoch());
        match request[..2] {
            [0, 0] => answer.extend(self.external.octets()),
            [0, opcode] => {
                let wanted = Mapped {
                    internal: u16_at(request, 4),
                    lifetime_s: u32_at(request, 8),
                    nonce: Vec::new(),
                };
                let (external, lifetime_s) = self.map(opcode == 2, u16_at(request, 6), wanted);
                answer.extend(&request[4..6]);
                answer.put_u16(external);
                answer.put_u32(lifetime_s);
            }
            _ => {}
        }
        answer
    }

    fn pcp(&mut self, request: &[u8]) -> Vec<u8> {
        if request[0] != 2 {
            return vec![2, 0x80 | request[1], 0, 1];
        }
        let wanted = Mapped {
            internal: u16_at(request, 40),
            lifetime_s: u32_at(request, 4),
            nonce: request[24..36].to_vec(),
        };
        let (external, lifetime_s) = self.map(request[36] == 6, u16_at(request, 42), wanted);
        let mut answer = vec![2, 0x81, 0, 0];
        answer.put_u32(lifetime_s);
        answer.put_u32(self.epoch());
        answer.extend([0; 12]);
        answer.extend(&request[24..42]);
        answer.put_u16(external);
        answer.extend(self.external.to_ipv6_mapped().octets());
        answer
    }

    /// The results of a UPnP action, or an error code.
    fn upnp(&mut self, action: &str, body: &str) -> Result<String, u16> {
        if action == "GetExternalIPAddress" {
            return Ok(element("NewExternalIPAddress", self.external));
        }
        let argument = |name: &str| {
            let (_, rest) = body.split_once(&format!("<{name}>")).unwrap();
            rest.split_once('<').unwrap().0
        };
        let tcp = argument("NewProtocol") == "TCP";
        let key = (tcp, argument("NewExternalPort").parse().unwrap());
        match action {
            "AddPortMapping" => {
                let internal = argument("NewInternalPort").parse().unwrap();
                let lease_s: u32 = argument("NewLeaseDuration").parse().unwrap();
                if self.only_permanent && lease_s != 0 {
                    return Err(725);
                }
                // A permanent mapping conflicts even with its own host's request.
                let held = self.mappings.get(&key);
                if held.is_some_and(|held| held.internal != internal || held.lifetime_s == 0) {
                    return Err(718);
                }
                self.record(key.1, lease_s);
                let mapped = Mapped {
                    internal,
                    lifetime_s: lease_s.min(self.max_lifetime_s[usize::from(tcp)]),
                    nonce: Vec::new(),
                };
                self.mappings.insert(key, mapped);
                Ok(String::new())
            }
            "GetSpecificPortMappingEntry" => {
                let held = self.mappings.get(&key).ok_or(714_u16)?;
                Ok(element("NewInternalPort", held.internal)
                    + &element("NewInternalClient", Ipv4Addr::LOCALHOST)
                    + &element("NewLeaseDuration", held.lifetime_s))
            }
            "DeletePortMapping" => self.mappings.remove(&key).map(|_| String::new()).ok_or(714),
            _ => Err(401),
        }
    }
}

/// Lists a connection that does not answer before the one that does.
async fn description() -> String {
    let service = |name, url| {
        let fields = element("serviceType", name) + &element("controlURL", url);
        element("service", fields)
    };
    let services = service("urn:schemas-upnp-org:service:WANIPConnection:1", "/down")
        + &service(SERVICE, "control?a&amp;b");
    element("root", element("device", element("serviceList", services)))
}

async fn control(State(nat): State<Shared>, head: HeaderMap, body: String) -> (StatusCode, String) {
    let action = head["soapaction"].to_str().unwrap().trim_matches('"');
    let action = action.strip_prefix(&format!("{SERVICE}#")).unwrap();
    let (status, inside) = match nat.lock().unwrap().upnp(action, &body) {
        Ok(results) => (StatusCode::OK, results),
        Err(code) => (
            StatusCode::INTERNAL_SERVER_ERROR,
            element("s:Fault", element("errorCode", code)),
        ),
    };
    (status, element("s:Envelope", element("s:Body", inside)))
}

fn element(name: &str, inside: impl std::fmt::Display) -> String {
    format!("<{name}>{inside}</{name}>")
}

fn u16_at(packet: &[u8], at: usize) -> u16 {
    u16::from_be_bytes([packet[at], packet[at + 1]])
}

fn u32_at(packet: &[u8], at: usize) -> u32 {
    u32::from_be_bytes(packet[at..at + 4].try_into().unwrap())
}
