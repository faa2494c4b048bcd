//! Carries packets between pairs of TAP devices as their [`Line`]s would. It needs no netem.

use super::line::{Channel, Direction, Line};
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, Weak},
    thread,
    time::{Duration, Instant},
};
use tun_tap::{Iface, Mode};

/// One thread serves all lines in batches, which adds up to two ticks to a packet's delay.
const TICK: Duration = Duration::from_millis(1);
/// An Ethernet frame at the default MTU.
const LARGEST_PACKET: usize = 1514;
const ETHERTYPE_ARP: [u8; 2] = [0x08, 0x06];
const ETHERTYPE_IPV4: [u8; 2] = [8, 0];
const PROTOCOL_UDP: u8 = 17;

/// Runs until it is dropped.
pub struct Emulator {
    cables: Arc<Mutex<Vec<Weak<Mutex<Cable>>>>>,
}

impl Emulator {
    pub fn start() -> Emulator {
        let emulator = Emulator {
            cables: Arc::default(),
        };
        let cables = Arc::downgrade(&emulator.cables);
        thread::spawn(move || {
            // Where it is permitted, this keeps busy nodes from delaying packets. It affects this thread only.
            let _ = rustix::process::setpriority_process(None, -15);
            let started = Instant::now();
            while let Some(cables) = cables.upgrade() {
                for cable in cables.lock().unwrap().iter().filter_map(Weak::upgrade) {
                    cable
                        .lock()
                        .unwrap()
                        .carry(started.elapsed().as_secs_f64() * 1e3);
                }
                thread::sleep(TICK);
            }
        });
        emulator
    }

    /// Creates two devices, which last as long as the result. `plug` gets their names, the host's end first.
    pub fn connect<T>(
        &self,
        line: Line,
        plug: impl FnOnce(&str, &str) -> T,
    ) -> (Arc<Mutex<Cable>>, T) {
        let seed = self.cables.lock().unwrap().len() as u64;
        let (host, switch) = (
            End::new(Direction::Up, seed),
            End::new(Direction::Down, seed),
        );
        let plugged = plug(host.device.name(), switch.device.name());
        let cable = Arc::new(Mutex::new(Cable { line, host, switch }));
        self.cables.lock().unwrap().push(Arc::downgrade(&cable));
        (cable, plugged)
    }
}

pub struct Cable {
    pub line: Line,
    host: End,
    switch: End,
}

impl Cable {
    /// What the host has sent, including headers and what the line then dropped.
    pub fn sent_bytes(&self) -> usize {
        self.host.sent_bytes
    }

    /// The part of that which is UDP.
    pub fn sent_udp_bytes(&self) -> usize {
        self.host.sent_udp_bytes
    }

    fn carry(&mut self, now_ms: f64) {
        self.host.forward(&self.switch.device, &self.line, now_ms);
        self.switch.forward(&self.host.device, &self.line, now_ms);
    }
}

/// A device, and the packets that have left it.
struct End {
    device: Iface,
    channel: Channel,
    /// Ordered by their times of arrival.
    in_flight: VecDeque<(f64, Vec<u8>)>,
    sent_bytes: usize,
    sent_udp_bytes: usize,
}

impl End {
    fn new(direction: Direction, seed: u64) -> End {
        let device = Iface::without_packet_info("hamlet%d", Mode::Tap).unwrap();
        device.set_non_blocking().unwrap();
        End {
            device,
            channel: Channel::new(direction, seed),
            in_flight: VecDeque::new(),
            sent_bytes: 0,
            sent_udp_bytes: 0,
        }
    }

    /// Packets for a device that is down or gone are lost.
    fn forward(&mut self, to: &Iface, line: &Line, now_ms: f64) {
        let mut buffer = [0; LARGEST_PACKET];
        while let Ok(size) = self.device.recv(&mut buffer) {
            let packet = &buffer[..size];
            self.sent_bytes += size;
            if packet[12..14] == ETHERTYPE_IPV4 && packet[23] == PROTOCOL_UDP {
                self.sent_udp_bytes += size;
            }
            if packet[12..14] == ETHERTYPE_ARP {
                // On the Internet no host waits for another's ARP reply.
                let _ = to.send(packet);
            } else if let Some(arrival_ms) = self.channel.send(line, now_ms, size) {
                self.in_flight.push_back((arrival_ms, packet.to_vec()));
            }
        }
        while let Some((_, packet)) = self.in_flight.pop_front_if(|(at, _)| *at <= now_ms) {
            let _ = to.send(&packet);
        }
    }
}

mod tests {
    use crate::{
        lines::{
            line::{CABLE, Line, OVERSEAS},
            network::Network,
            tcp,
        },
        support::{
            benchmark::target,
            wall_clock::{now, since},
        },
    };

    #[test]
    #[ignore = "needs root, /dev/net/tun, iproute2, nftables, ping and iperf3"]
    fn real_packets_see_the_delay_and_rate_of_a_line_that_changes() {
        let mut network = Network::new();
        let (home, server) = (network.home(OVERSEAS), network.backbone());
        let begun = now();
        let [least_ms, ..] = home.host.ping_ms(&server, 1);
        assert!(least_ms >= 150.0, "{least_ms}");
        target(
            &since(begun),
            least_ms < 165.0,
            format!("a ping takes {least_ms} ms (under 165)"),
        );
        home.set(Line {
            up_mbit: 4.0,
            ..CABLE
        });
        let mbit = tcp::upload(&home.host, &server, "cubic", 2).unwrap();
        assert!(mbit < 4.0, "{mbit}");
        target(
            &since(begun),
            mbit >= 3.0,
            format!("TCP gets {mbit:.1} of 4 Mbit/s (at least 3)"),
        );
    }

    #[test]
    #[ignore = "needs root, /dev/net/tun, iproute2, nftables, ping and iperf3"]
    fn a_host_can_refuse_other_congestion_control_than_cubic() {
        let mut network = Network::new();
        let (home, server) = (network.home(CABLE), network.backbone());
        // Unlike BBR, Reno is in every kernel.
        tcp::upload(&home.host, &server, "reno", 1).unwrap();
        tcp::allow_only_cubic(&home.host);
        let error = tcp::upload(&home.host, &server, "reno", 1).unwrap_err();
        assert!(error.contains("TCP_CONGESTION"), "{error}");
    }
}
