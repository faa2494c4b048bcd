//! An https link from a home, with Pebble as the certificate authority, miniupnpd as the router and Caddy as a tunnel.

mod address;
mod front;
mod tunnel;

use crate::support::{
    hosts::{Host, Internet, Nat},
    live::{ACME_DIRECTORY, Live},
    tools::tool,
    town::{Process, Town, free_ports, run, wait},
    viewer::{PLAYS, Viewer},
};
use serde_json::{Value, json};
use std::{fs, process::Command};

/// That of Let's Encrypt's certificates for addresses.
const LIFETIME_S: u32 = 160 * 3600;

/// A certificate authority on a switch that leads nowhere else.
struct World<I = Internet> {
    _pebble: Process,
    authority: Host,
    /// Has `trusted.pem` with the certificates of Pebble's own server and of its root, and the browsers' home folder.
    town: Town,
    internet: I,
}

/// A channel behind a router.
struct Home {
    _daemon: Process,
    live: Live,
    router: Host,
}

/// Records all that passes a host's cable.
struct Capture(Process, Town);

impl<I> World<I> {
    fn on(internet: I, authority: Host, lifetime_s: u32) -> World<I> {
        let (ip, town) = (&authority.outside, Town::at(free_ports(1), 1));
        let made = rcgen::generate_simple_self_signed([ip.clone()]).unwrap();
        let [certificate, key, file] = ["own.pem", "key.pem", "pebble"].map(|it| town.path(it));
        fs::write(&certificate, made.cert.pem()).unwrap();
        fs::write(&key, made.signing_key.serialize_pem()).unwrap();
        let configuration = json!({ "pebble": {
            "listenAddress": ":14000",
            "managementListenAddress": ":15000",
            "certificate": certificate,
            "privateKey": key,
            "httpPort": 80,
            "tlsPort": 443,
            "certificateValidityPeriod": lifetime_s,
        }});
        fs::write(&file, configuration.to_string()).unwrap();
        let mut command = Command::new(tool("pebble"));
        command.arg("-config").arg(file);
        command.envs([
            ("PEBBLE_VA_NOSLEEP", "1"),
            ("PEBBLE_AUTHZREUSE", "0"),
            ("PEBBLE_WFE_NONCEREJECT", "0"),
        ]);
        let pebble = town.start("pebble", authority.runs(command));
        authority.sh(&format!(
            "cd {:?}; mkdir -p .pki/nssdb
             curl -sf --retry 60 --retry-delay 1 --retry-all-errors --cacert own.pem https://{ip}:15000/roots/0 -o root.pem
             cat own.pem root.pem >trusted.pem
             certutil -d sql:.pki/nssdb -N --empty-password
             certutil -d sql:.pki/nssdb -A -n Pebble -t C,, -i root.pem
             certutil -d sql:.pki/nssdb -A -n Own -t P,, -i own.pem",
            town.path("")
        ));
        World {
            _pebble: pebble,
            authority,
            town,
            internet,
        }
    }

    /// A channel that has not started yet, and knows no other authority.
    fn channel_on(&self, mut host: Host) -> Live {
        let directory = format!("https://{}:14000/dir", self.authority.outside);
        let trusted = self.town.path("trusted.pem").display().to_string();
        host.variables.push((ACME_DIRECTORY, directory.leak()));
        host.variables.push(("SSL_CERT_FILE", trusted.leak()));
        Live::on(host)
    }

    /// A Chromium on this host that trusts Pebble's root, and plays this link.
    async fn playing(&self, host: &Host, link: &str) -> Viewer {
        let mut viewer = Viewer::with_roots(host, &self.town.path(""), link).await;
        viewer.until(PLAYS).await;
        viewer
    }

    /// The status with which an address answers a client on the Internet that trusts Pebble's root; 0 for none.
    fn status(&self, address: &str) -> u16 {
        let trusted = self.town.path("trusted.pem");
        let script = format!(
            "curl -s -m 5 --cacert {trusted:?} -o /dev/null -w '%{{http_code}}' '{address}' || true"
        );
        self.authority.sh(&script).parse().unwrap()
    }
}

impl World {
    fn new(lifetime_s: u32) -> World {
        let mut internet = Internet::new();
        let authority = internet.public();
        World::on(internet, authority, lifetime_s)
    }

    fn channel_behind_two_nats(&mut self) -> Live {
        let router = self.internet.home(Nat::Symmetric);
        let host = self.internet.behind(&router, Nat::PortRestricted);
        self.channel_on(host)
    }

    /// A home whose router grants these external ports, each a number or a range.
    fn home(&mut self, ports: &[&str]) -> Home {
        let mut router = self.internet.public();
        move_to(&mut router, "203.0.114.1");
        self.home_behind(router, ports)
    }

    fn home_behind(&mut self, router: Host, ports: &[&str]) -> Home {
        let host = self.internet.behind(&router, Nat::PortRestricted);
        let mut live = self.channel_on(host);
        live.maps_ports = true;
        router.nft(
            "table inet filter {
                chain miniupnpd {}
                chain prerouting_miniupnpd {}
                chain postrouting_miniupnpd {}
                chain in { type nat hook prerouting priority dstnat; jump prerouting_miniupnpd; }
            }",
        );
        let allowed = ports
            .iter()
            .map(|it| format!("allow {it} 10.0.0.0/8 0-65535\n"));
        let configuration = format!(
            "ext_ifname=wan\nlistening_ip=lan\nenable_natpmp=yes\nuuid=00000000-0000-0000-0000-000000000001\n{}deny 0-65535 0.0.0.0/0 0-65535\n",
            String::from_iter(allowed)
        );
        let file = live.town.path("miniupnpd.conf");
        fs::write(&file, configuration).unwrap();
        let mut command = Command::new(tool("miniupnpd"));
        command.args(["-d", "-f"]).arg(file);
        command.arg("-P").arg(live.town.path("miniupnpd.pid"));
        let daemon = live.town.start("miniupnpd", router.runs(command));
        daemon.logs("Listening for NAT-PMP/PCP");
        Home {
            _daemon: daemon,
            live,
            router,
        }
    }
}

/// Gives a host on the switch another address. miniupnpd maps nothing at those that are reserved for documentation.
fn move_to(host: &mut Host, ip: &str) {
    host.sh(&format!(
        "ip -4 address flush dev wan; ip address add {ip}/24 dev wan; ip route replace default dev wan"
    ));
    host.outside = ip.to_owned();
}

/// Waits until the channel's addresses have this text under this name, and returns all of it.
fn shows(live: &mut Live, name: &str, text: &str) -> String {
    let file = live.town.path("addresses.json");
    live.addresses = wait(&format!("{text} in {name}"), || {
        let addresses: Value = serde_json::from_slice(&fs::read(&file).ok()?).ok()?;
        addresses[name]
            .as_str()?
            .contains(text)
            .then_some(addresses)
    });
    live.address(name).to_owned()
}

/// Checks that no link of the channel leads to the Internet.
fn stays_at_home(live: &Live) {
    let watch = live.address("watch");
    assert!(
        ["http://10.0.", "http://127.0.0.1:"]
            .iter()
            .any(|it| watch.starts_with(it)),
        "{watch}"
    );
    assert!(live.addresses["forwarded"].is_null());
    assert_eq!(live.address("caution"), "this network only, not encrypted");
}

fn findings(live: &Live) -> Vec<Value> {
    let (_, printed, _) = run(live.host.runs(live.town.on(0, &["doctor", "--json", "-"])));
    serde_json::from_str(&printed).unwrap()
}

/// What `hamlet doctor` says of who reaches the channel.
fn finding(live: &Live) -> Value {
    let mut findings = findings(live).into_iter();
    findings.find(|it| it["about"] == "outside").unwrap()
}

impl Capture {
    fn at(host: &Host) -> Capture {
        let town = Town::at(free_ports(1), 1);
        let mut command = Command::new(tool("tcpdump"));
        command.args(["-i", "wan", "-n", "-Z", "root", "--immediate-mode", "-w"]);
        command.arg(town.path("capture"));
        let process = town.start("tcpdump", host.runs(command));
        process.logs("listening on wan");
        Capture(process, town)
    }

    /// Checks that video has passed, and the ticket of this link has not.
    fn lacks_ticket_of(self, link: &str) {
        self.0.stop();
        let bytes = fs::read(self.1.path("capture")).unwrap();
        let ticket = &super::channel::private::ticket_of(link).as_bytes()[..24];
        assert!(bytes.len() > 300_000, "{} bytes", bytes.len());
        assert!(!bytes.windows(ticket.len()).any(|it| it == ticket));
    }
}
