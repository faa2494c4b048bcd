//! Test hosts with access lines. Their TCP uses Cubic, as that of most machines does.

use super::{
    emulator::{Cable, Emulator},
    line::Line,
    tcp,
};
use crate::support::hosts::{Host, Internet, Nat};
use std::sync::{Arc, Mutex};

pub struct Network {
    internet: Internet,
    emulator: Emulator,
}

impl Network {
    pub fn new() -> Network {
        Network {
            internet: Internet::new(),
            emulator: Emulator::start(),
        }
    }

    /// A public host without delay, loss or a limit.
    pub fn backbone(&mut self) -> Host {
        prepare(self.internet.public())
    }

    pub fn public(&mut self, line: Line) -> Site {
        let plug = |host: &str, switch: &str| prepare(self.internet.public_over(host, switch));
        let (cable, host) = self.emulator.connect(line, plug);
        Site { host, cable }
    }

    /// A host behind port-restricted NAT.
    pub fn home(&mut self, line: Line) -> Site {
        self.behind(Nat::PortRestricted, line)
    }

    pub fn behind(&mut self, nat: Nat, line: Line) -> Site {
        let Site {
            host: router,
            cable,
        } = self.public(line);
        let host = prepare(self.internet.behind(&router, nat));
        Site { host, cable }
    }
}

fn prepare(host: Host) -> Host {
    // Chromium would abort its requests when the link-local address becomes valid.
    host.sh("echo 1 >/proc/sys/net/ipv6/conf/wan/disable_ipv6");
    tcp::default_to(&host, "cubic");
    host
}

/// A host and its line, which is cut when this is dropped.
pub struct Site {
    pub host: Host,
    cable: Arc<Mutex<Cable>>,
}

impl Site {
    /// Changes the line for all packets from now on.
    pub fn set(&self, line: Line) {
        self.cable.lock().unwrap().line = line;
    }

    /// See [`Cable::sent_bytes`].
    pub fn sent_bytes(&self) -> usize {
        self.cable.lock().unwrap().sent_bytes()
    }

    pub fn sent_udp_bytes(&self) -> usize {
        self.cable.lock().unwrap().sent_udp_bytes()
    }
}
