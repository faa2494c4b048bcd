//! Topics on real nodes. Clients of other makers are tried by `clients/check`.

mod commands;
mod disks;
mod faults;
mod limits;
mod pipes;
mod replicas;
mod stored;
mod streams;
