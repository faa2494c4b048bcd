//! The answer to somebody who may not watch.

use crate::tickets::{self, Denial};
use axum::{
    http::{HeaderName, StatusCode, header},
    response::IntoResponse,
};
use hamlet_base::error::{Failure, Kind};
use hamlet_http::answer::{Refused, with_status};

/// The seconds that a player is to wait at a full node.
const RETRY_AFTER: (HeaderName, &str) = (header::RETRY_AFTER, "2");

pub(super) fn refused(why: impl Into<Denial>) -> Refused {
    let why = why.into();
    match why {
        Denial::Refused(tickets::Refusal::Shared) => Failure::new(Kind::Unreachable, why).into(),
        _ if why.is_temporary() => {
            Refused::with(([RETRY_AFTER], Failure::new(Kind::Unreachable, why)).into_response())
        }
        _ => with_status(StatusCode::FORBIDDEN, Kind::Refused, why),
    }
}
