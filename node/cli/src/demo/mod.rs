//! `hamlet demo`: a network of real peers in this process, with a stream through it.
//!
//! Every peer is a [`Node`](hamlet_runtime::Node) with its own key, data folder, sockets and state machine, and they talk over libp2p connections on the loopback address. One
//! publishes, and all others receive.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `options` | the command line |
//! | `founding` | keys, folders, ports and the genesis |
//! | `run` | a demonstration from beginning to end |
//! | `runtime` | the running peers |
//! | `churn` | peers that join and die on their own |
//! | `controls` | the buttons of the page |
//! | `peers` | the table of peers that the page shows |
//! | `http` | the HTTP API |
//! | `delivery`, `latencies` | what each peer received, and when |
//! | `summary` | the figures |

mod churn;
mod controls;
mod delivery;
mod founding;
mod http;
mod latencies;
mod options;
mod peers;
mod run;
mod runtime;
mod summary;

pub use delivery::Newcomers;
pub use founding::free_addresses;
pub use latencies::Latency;
pub use options::{Growth, Kill, Options, parse_share};
pub use run::run;
pub use summary::Summary;
