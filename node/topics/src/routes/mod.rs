//! The HTTP routes of topics: in JSON, by Durable Streams, and for pipes.

mod durable;
pub mod pipes;
mod topics;

use crate::{TopicError, Topics};
use axum::{Router, http::StatusCode};
use hamlet_base::error::Failure;
use hamlet_http::answer::{Refused, with_status};
use hamlet_overlay::topic::Refusal;
use hamlet_peer::driver::PeerHandle;

#[derive(Clone)]
pub(super) struct ApiState {
    pub topics: Topics,
    pub handle: PeerHandle,
    /// The URL of the node's routes.
    pub base: String,
}

/// The routes under the URL `base`.
pub fn routes(topics: Topics, handle: PeerHandle, base: String) -> Router {
    topics::routes()
        .merge(durable::routes())
        .merge(pipes::routes())
        .with_state(ApiState {
            topics,
            handle,
            base,
        })
}

impl From<TopicError> for Refused {
    fn from(error: TopicError) -> Refused {
        let status = match error {
            TopicError::Failed(failure) => return failure.into(),
            TopicError::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            TopicError::Refused(why) => match why {
                Refusal::Name | Refusal::Policy | Refusal::Epoch => StatusCode::BAD_REQUEST,
                Refusal::Unknown => StatusCode::NOT_FOUND,
                Refusal::Forbidden | Refusal::Fenced(_) => StatusCode::FORBIDDEN,
                Refusal::Busy => StatusCode::TOO_MANY_REQUESTS,
                _ => StatusCode::CONFLICT,
            },
        };
        let Failure { kind, error } = error.into_failure();
        with_status(status, kind, error)
    }
}
