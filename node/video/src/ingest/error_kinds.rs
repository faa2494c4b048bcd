//! The kind of failure that each error is, and with it the exit code of the command that it ends.

use super::{IngestError, PublishFailure, ffmpeg::FfmpegError, source::SourceError};
use hamlet_base::error::{Kind::*, kinds};
use hamlet_peer::{driver::PublishError, storage::data::StoreError};

kinds! {
    IngestError => |_| Input,
    SourceError => |error| match error {
        SourceError::File { .. } | SourceError::Address(_) | SourceError::TooLarge(_) => Input,
        SourceError::Listen { .. } | SourceError::Ffmpeg(FfmpegError::Listen { .. }) => InUse,
        SourceError::Ffmpeg(_) => Failed,
    },
    PublishFailure => |error| match error {
        PublishFailure::Store(StoreError::Disk { .. }) => Disk,
        PublishFailure::Ingest(_) => Input,
        PublishFailure::Peer(PublishError::Refused(_)) | PublishFailure::Rate { .. } => Refused,
        PublishFailure::Peer(PublishError::Stopped(_)) => Unreachable,
        PublishFailure::Store(_) => Failed,
        PublishFailure::Busy => InUse,
    },
}
