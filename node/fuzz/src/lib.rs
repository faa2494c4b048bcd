//! Properties that hold for everything that reads bytes from outside, whatever they are: one target each.
//!
//! A check panics when it does not hold. Two searches use the targets: a short, fixed one in
//! `node/tests/library/fuzz`, which runs with all tests, and one without end in `node/fuzz/fuzz_targets`, guided by
//! coverage.

mod conversations;
mod door;
mod files;
mod learning;
mod peers;
mod rtmp;
mod tabs;
mod terms;
mod topics;
mod video;

/// Something that reads bytes from outside.
pub struct Target {
    /// Its name.
    pub name: &'static str,
    /// Inputs as they ought to be, to begin a search with.
    pub samples: fn() -> Vec<Vec<u8>>,
    /// Reads any bytes. Panics if what has to hold does not.
    pub check: fn(&[u8]),
}

const fn target(name: &'static str, samples: fn() -> Vec<Vec<u8>>, check: fn(&[u8])) -> Target {
    Target {
        name,
        samples,
        check,
    }
}

/// All targets.
pub const TARGETS: &[Target] = &[
    // From other peers.
    target("frames", peers::streams, peers::frames),
    target("message", peers::messages, peers::message),
    target("peer", conversations::conversations, conversations::peer),
    target("evidence", peers::proofs, peers::evidence),
    target("term-message", terms::messages, peers::message),
    target("roster", terms::rosters, terms::roster),
    target("transfer", terms::transfers, terms::transfer),
    target("answers", terms::lists_of_answers, terms::answers),
    target("owner", terms::to_owner, terms::owner),
    target("viewer", terms::to_viewer, terms::viewer),
    target("topic-message", topics::messages, topics::message),
    // From browser tabs.
    target("planner", tabs::to_planner, tabs::planner),
    target("tab", tabs::to_tab, tabs::tab),
    // From sources of video.
    target("transport-stream", video::streams, video::transport_stream),
    target("remuxed", video::streams, video::remuxed),
    target("rtmp", rtmp::conversations, rtmp::session),
    target("flv", rtmp::files, rtmp::flv),
    // From people, and files that others send them.
    target("genesis", files::geneses, files::genesis),
    target("config", files::configs, files::config),
    target("uri", files::uris, files::uri),
    target("rate", files::rates, files::rate),
    target("receipt", topics::receipts, topics::receipt),
    target("ticket", files::tickets, files::ticket),
    // From programs and web pages on this machine.
    target("headers", door::headers, door::header),
    target("segments", door::segments, door::segment),
    target("kafka", topics::kafka_requests, topics::kafka),
    // Data and graphs to learn from.
    target("csv", learning::tables, learning::csv),
    target("libsvm", learning::sparse_rows, learning::libsvm),
    target("edge-list", learning::edge_lists, learning::edge_list),
    target("graphml", learning::graphmls, learning::graphml),
    target("spec", learning::specs, learning::spec),
];
