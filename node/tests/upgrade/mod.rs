//! Folders of earlier versions open for ever, and old and new programs work side by side.

mod folders;
mod mixed;
mod record;
mod records;
