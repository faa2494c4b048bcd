//! A peer's data on disk: one folder per peer. The folder and every file in it are created for their owner alone.
//!
//! | file | what is in it |
//! | --- | --- |
//! | `key` | the peer's secret key |
//! | `key.unused` | there as long as the key has never been used |
//! | `genesis.toml` | the network's genesis |
//! | `hamlet.toml` | the configuration, if there is one |
//! | `state.redb` | the segment numbers that a source may have used |
//! | `agreement-NETWORK.redb` | the journal of the agreement in the peer's cluster |
//! | `started-NUMBER` | the last start that the journal has recorded |
//! | `control.json` | where the running node is reached, and the token that writes need |
//! | `token` | what requests over the network need, if there are any |
//! | `taken-back.json` | the links that were revoked before they expired |
//! | `channel.json` | the title and the keys of `hamlet live` |
//! | `video/` | stored segments, for replays |
//! | `lock` | held by the process that runs the peer |

pub mod card;
mod contact;
pub mod database;
mod folder;
pub mod genesis;
mod invitation;
pub mod json;
mod key;
mod private;
mod reservation;
mod ticket;

pub use contact::Contact;
pub use folder::{Folder, FolderError, Lock};
pub use invitation::Invitation;
pub use key::{KeyError, SecretKey};
pub use private::{PrivateFileError, read_private, write_private};
pub use reservation::{Reservation, Store, StoreError};
pub use ticket::{Host, NoTicket, Terms, Ticket};
