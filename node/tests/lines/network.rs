//! Test hosts with access lines. Their TCP uses Cubic, as that of most machines does.

use crate::{
    emulator::{Cable, Emulator},
    hosts::{Host, Internet, Nat},
    line::Line,
    tcp,
    tools::{skip, tool},
};
use std::{
    fs::File,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// Only one exists at a time, since a show needs the processors for itself.
pub struct Network {
    internet: Internet,
    emulator: Emulator,
    _turn: MutexGuard<'static, ()>,
}

impl Network {
    /// `None` where tools or privileges are missing.
    pub fn new() -> Option<Network> {
        static TURN: Mutex<()> = Mutex::new(());
        for name in ["ping", "iperf3", "ffmpeg", "chromium"] {
            tool(name)?;
        }
        if let Err(error) = File::open("/dev/net/tun") {
            skip(&format!("/dev/net/tun cannot be opened: {error}"));
            return None;
        }
        Some(Network {
            _turn: TURN.lock().unwrap_or_else(PoisonError::into_inner),
            internet: Internet::new()?,
            emulator: Emulator::start(),
        })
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
