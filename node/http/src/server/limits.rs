//! How many connections the server holds, and for how long.

use hamlet_base::os::usage::raise_file_limit;
use std::{net::IpAddr, time::Duration};

/// File descriptors that are left to peers, the data folder and the rest of the node; at most half of all.
const OTHER_FILES: u64 = 1024;
/// The most connections whatever the file limit, which bounds their memory.
const MAX_CONNECTIONS: u64 = 16_384;

#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub connections: usize,
    /// Generous, since many viewers may share a NAT or a reverse proxy.
    pub per_source: usize,
    /// Connections of one source that have not completed a request yet.
    pub new_per_source: usize,
    /// Whether an address is this machine's. It has no limits for a source.
    pub is_local: fn(IpAddr) -> bool,
    /// Connections beyond [`Limits::connections`] for local clients, so that commands reach a full node.
    pub local_reserve: usize,
    pub handshake_timeout: Duration,
    /// From the start of a connection, or the end of a response, to the end of the next request's headers.
    pub request_timeout: Duration,
    /// How long a client may acknowledge nothing, or keep its receive window closed.
    pub stall_timeout: Duration,
}

impl Limits {
    /// The limits that suit this process's limit on open files, which is raised as far as the system allows.
    pub(super) fn of_process() -> Limits {
        Limits::for_files(raise_file_limit().unwrap_or(OTHER_FILES))
    }

    pub(super) fn for_files(files: u64) -> Limits {
        let connections = (files - OTHER_FILES.min(files / 2)).min(MAX_CONNECTIONS) as usize;
        Limits {
            connections,
            per_source: connections / 2,
            new_per_source: 128,
            is_local: |ip| ip.is_loopback(),
            local_reserve: 16,
            handshake_timeout: Duration::from_secs(10),
            request_timeout: Duration::from_secs(30),
            stall_timeout: Duration::from_secs(60),
        }
    }
}
