//! Topics, records and changes as programs send and get them.

mod change;
mod record;
mod topic;

pub use change::{Append, Change, Done, Producer, new_mark, producer_id};
pub use record::{Data, Keys, Origin, Page, Record};
pub use topic::{Earlier, Member, Overview, Settings, Topic};
