//! Topics on real nodes. Clients of other makers are tried by `clients/check`.

mod commands;
mod faults;
mod keepers;
mod pipes;
#[path = "../town/mod.rs"]
mod town;
