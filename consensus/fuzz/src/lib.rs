//! Properties of agreement that must hold for any bytes from outside, one target each.
//!
//! A check panics if its property does not hold. Two searches use the targets: a short, fixed one in
//! `consensus/tests/replicas/fuzz.rs`, which runs with all tests, and one without end in `consensus/fuzz/fuzz_targets`, guided
//! by coverage.

mod beacon;
mod cluster;
mod decoders;
mod handle;
mod journal;
mod transfer;

/// A property of code that reads bytes from outside.
pub struct Target {
    /// Its name.
    pub name: &'static str,
    /// Valid inputs, to begin a search with.
    pub samples: fn() -> Vec<Vec<u8>>,
    /// Reads any bytes. Panics if the property does not hold.
    pub check: fn(&[u8]),
}

/// All targets.
pub const TARGETS: &[Target] = &[
    // Votes, proposals, certificates, commands, and all of catch-up.
    Target {
        name: "message",
        samples: decoders::messages,
        check: decoders::message,
    },
    // Proofs for clients and between members.
    Target {
        name: "proof",
        samples: decoders::proofs,
        check: decoders::proof,
    },
    Target {
        name: "evidence",
        samples: decoders::evidences,
        check: decoders::evidence,
    },
    // Messages about epochs.
    Target {
        name: "transfer",
        samples: transfer::transfers,
        check: transfer::transfer,
    },
    // Contributions to a beacon.
    Target {
        name: "beacon",
        samples: beacon::contributions,
        check: beacon::contribution,
    },
    // Records on a disk.
    Target {
        name: "journal",
        samples: journal::journals,
        check: journal::journal,
    },
    // A replica with any inputs in any order.
    Target {
        name: "handle",
        samples: handle::happenings,
        check: handle::handle,
    },
];
