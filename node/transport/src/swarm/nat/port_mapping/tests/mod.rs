// Other systems have only one loopback address.
#![cfg(target_os = "linux")]

mod gateway;

use super::*;
use TransportKind::{Quic, Tcp};
use gateway::{EXTERNAL, Gateway, Protocol};
use std::{env, future::ready, net::Ipv4Addr};
use tokio::{process::Command, sync::watch, time};

const PORT: u16 = 4711;
const ALL: [Protocol; 3] = [Protocol::Pcp, Protocol::NatPmp, Protocol::Upnp];
const QUICK: Timing = Timing {
    route_poll: Duration::from_millis(50),
    request_gap: Duration::from_millis(100),
    recovery_jitter: Duration::from_millis(100),
};
const DEADLINE: Duration = Duration::from_secs(10);

/// A host whose default route is the test's to change.
struct Host {
    mappings: PortMappings,
    outside: mpsc::Receiver<Addresses>,
    route: watch::Sender<Option<Route>>,
}

impl Host {
    fn behind(gateway: &Gateway, kinds: &[TransportKind]) -> Host {
        let (route, current) = watch::channel(Some(gateway.route));
        let (sender, outside) = mpsc::channel(1);
        let ports = kinds.iter().map(|&kind| (kind, PORT.try_into().unwrap()));
        let find = move || ready(*current.borrow());
        Host {
            mappings: PortMappings::start_with(
                ports.collect(),
                watch::channel(true).1,
                Some(sender),
                find,
                QUICK,
            ),
            outside,
            route,
        }
    }

    async fn announced(&mut self) -> Addresses {
        let next = timeout(DEADLINE, self.outside.recv()).await;
        next.expect("an announcement").unwrap()
    }
}

fn udp(ip: Ipv4Addr, port: u16) -> Addresses {
    vec![(Quic, (ip, port).into())]
}

async fn until(holds: impl Fn() -> bool) {
    let deadline = Instant::now() + DEADLINE;
    while !holds() {
        assert!(Instant::now() < deadline, "it does not come about");
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn ports_are_mapped_and_deleted_by_each_protocol() {
    for protocol in ALL {
        let gateway = Gateway::start(protocol).await;
        let mut host = Host::behind(&gateway, &[Quic, Tcp]);
        let external = (EXTERNAL, PORT).into();
        assert_eq!(host.announced().await, [(Quic, external), (Tcp, external)]);
        assert_eq!(gateway.nat().mappings.len(), 2, "{protocol:?}");
        host.mappings.close().await;
        assert!(gateway.nat().mappings.is_empty(), "{protocol:?}");
    }
}

#[tokio::test]
async fn the_assigned_port_is_renewed_at_half_of_the_granted_lifetime() {
    for protocol in ALL {
        let gateway = Gateway::start(protocol).await;
        gateway.nat().max_lifetime_s = [4; 2];
        gateway.nat().occupy(PORT);
        let mut host = Host::behind(&gateway, &[Quic]);
        assert_eq!(host.announced().await, udp(EXTERNAL, PORT + 1));
        gateway.nat().mappings.remove(&(false, PORT));
        time::pause();
        until(|| gateway.nat().asked.len() == 2).await;
        time::resume();
        let asked = gateway.nat().asked.clone();
        let pause = (asked[1].at - asked[0].at).as_secs_f64();
        assert!((1.9..3.5).contains(&pause), "{protocol:?}: {pause}");
        assert_eq!(asked[1].external, PORT + 1, "{protocol:?}");
        assert_eq!(gateway.nat().mappings.len(), 1, "{protocol:?}");
    }
}

#[tokio::test]
async fn a_new_epoch_in_one_renewal_restores_the_other_mappings() {
    join_all([Protocol::Pcp, Protocol::NatPmp].map(async |protocol| {
        let gateway = Gateway::start(protocol).await;
        gateway.nat().max_lifetime_s = [2, 1200];
        let mut host = Host::behind(&gateway, &[Quic, Tcp]);
        host.announced().await;
        // In the same epoch, renewals for UDP leave TCP alone.
        until(|| gateway.nat().asked.len() >= 4).await;
        let long = |asked: &gateway::Asked| asked.lifetime_s > 2;
        assert!(!gateway.nat().asked[2..].iter().any(long));
        gateway.nat().restart();
        until(|| gateway.nat().mappings.contains_key(&(true, PORT))).await;
    }))
    .await;
}

#[tokio::test]
async fn a_gateway_that_announces_a_restart_is_asked_again() {
    let gateway = Gateway::start(Protocol::NatPmp).await;
    let mut host = Host::behind(&gateway, &[Quic]);
    host.announced().await;
    Gateway::start(Protocol::NatPmp).await.announce().await;
    sleep(4 * QUICK.recovery_jitter).await;
    assert_eq!(gateway.nat().asked.len(), 1, "another device is heeded");
    let moved = Ipv4Addr::new(203, 0, 113, 8);
    gateway.nat().restart();
    gateway.nat().external = moved;
    gateway.announce().await;
    assert_eq!(host.announced().await, udp(moved, PORT));
    assert_eq!(gateway.nat().mappings.len(), 1);
}

#[tokio::test]
async fn a_mapping_that_expires_is_withdrawn_and_asked_for_again() {
    let gateway = Gateway::start(Protocol::Pcp).await;
    gateway.nat().max_lifetime_s = [1; 2];
    gateway.nat().occupy(PORT);
    let mut host = Host::behind(&gateway, &[Quic]);
    host.announced().await;
    gateway.nat().silent = true;
    assert_eq!(host.announced().await, []);
    gateway.nat().restart();
    gateway.nat().silent = false;
    assert_eq!(host.announced().await, udp(EXTERNAL, PORT + 1));
}

#[tokio::test]
async fn only_public_addresses_are_announced() {
    for protocol in ALL {
        let gateway = Gateway::start(protocol).await;
        gateway.nat().external = Ipv4Addr::UNSPECIFIED;
        let mut host = Host::behind(&gateway, &[Quic]);
        sleep(QUICK.request_gap / 2).await;
        gateway.nat().external = Ipv4Addr::new(100, 64, 0, 1);
        let before = gateway.nat().asked.len();
        until(|| gateway.nat().asked.len() >= before + 2).await;
        gateway.nat().external = EXTERNAL;
        assert_eq!(host.announced().await, udp(EXTERNAL, PORT), "{protocol:?}");
    }
    for ip in [
        "0.0.0.0",
        "10.0.0.1",
        "169.254.0.1",
        "255.255.255.255",
        "::",
    ] {
        assert!(!is_public(ip.parse().unwrap()), "{ip}");
    }
}

#[tokio::test]
async fn a_permanent_lease_is_taken_if_no_other_is_granted_and_found_again_after_a_crash() {
    let gateway = Gateway::start(Protocol::Upnp).await;
    gateway.nat().only_permanent = true;
    let mut crashed = Host::behind(&gateway, &[Quic]);
    assert_eq!(crashed.announced().await, udp(EXTERNAL, PORT));
    drop(crashed.mappings);
    assert_eq!(crashed.outside.recv().await, None);
    assert_eq!(gateway.nat().mappings[&(false, PORT)].lifetime_s, 0);
    let mut host = Host::behind(&gateway, &[Quic]);
    assert_eq!(host.announced().await, udp(EXTERNAL, PORT));
    host.mappings.close().await;
    assert!(gateway.nat().mappings.is_empty());
}

#[tokio::test]
async fn another_network_withdraws_the_addresses_and_maps_again() {
    let home = Gateway::start(Protocol::Pcp).await;
    let office = Gateway::start(Protocol::NatPmp).await;
    let at_office = Ipv4Addr::new(198, 51, 100, 1);
    office.nat().external = at_office;
    let mut host = Host::behind(&home, &[Quic]);
    host.announced().await;
    let mut readdressed = office.route;
    readdressed.host = Ipv4Addr::new(127, 0, 0, 2).into();
    for route in [office.route, readdressed] {
        host.route.send_replace(Some(route));
        assert_eq!(host.announced().await, []);
        assert_eq!(host.announced().await, udp(at_office, PORT));
    }
    host.route.send_replace(None);
    assert_eq!(host.announced().await, []);
    host.mappings.close().await;
    assert_eq!((home.nat().asked.len(), office.nat().asked.len()), (1, 2));
}

#[tokio::test]
async fn a_silent_gateway_does_not_hold_up_the_exit() {
    let gateway = Gateway::start(Protocol::NatPmp).await;
    let mut host = Host::behind(&gateway, &[Quic, Tcp]);
    host.announced().await;
    gateway.nat().silent = true;
    time::pause();
    let began = Instant::now();
    host.mappings.close().await;
    assert!(began.elapsed() < 3 * CLOSE_TIMEOUT);
}

/// Runs another test in a process whose proxy never answers.
#[tokio::test]
async fn upnp_ignores_proxies() {
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", proxy.local_addr().unwrap());
    let output = Command::new(env::current_exe().unwrap())
        .arg("ports_are_mapped_and_deleted_by_each_protocol")
        .envs(["http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY"].map(|name| (name, &url)))
        .env_remove("no_proxy")
        .env_remove("NO_PROXY")
        .output();
    let printed = String::from_utf8(output.await.unwrap().stdout).unwrap();
    assert!(printed.contains("ok. 1 passed"), "{printed}");
}
