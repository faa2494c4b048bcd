//! The configuration of a node.

mod address;
mod file;
pub mod keep;
mod listeners;
pub mod network;
mod settings;
mod time;
pub mod uri;
mod visitors;

pub use address::{check_address, parse_address, parse_contact, parse_listener};
pub use file::{ConfigError, ConfigFile, EXAMPLE, LogFormat};
pub use hamlet_overlay::base::rate::{Allowance, Rate};
pub use listeners::addresses;
pub use listeners::all_addresses;
pub use settings::{
    CertificateFiles, DEFAULT_HTTP, DEFAULT_LOG, LogSettings, Overrides, Settings, parse_protocol,
};
pub use time::parse_time;
pub use visitors::{HostName, Origin, Visitors};
