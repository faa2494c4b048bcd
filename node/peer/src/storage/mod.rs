//! What a node keeps on disk: the files of its [`data`] folder, and the write-ahead [`journal`] of agreement.

pub mod data;
pub mod journal;
