//! Folders of earlier versions open for ever.

mod folders;
mod record;
mod records;
