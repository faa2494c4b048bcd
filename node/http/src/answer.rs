//! What the routes of all parts share: who sends a request, its body, and failures as answers.

use crate::{
    access::{Token, unauthorized},
    people::NoRoute,
};
use axum::{
    Extension, Json,
    body::Bytes,
    extract::{FromRequestParts, rejection::BytesRejection},
    http::{HeaderName, StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use hamlet_base::error::{Failure, Kind};
use serde::de::DeserializeOwned;
use std::{convert::Infallible, fmt};

pub const NO_STORE: (HeaderName, &str) = (header::CACHE_CONTROL, "no-store");

/// The sender of a request. It has the node's [`Token`] only if the request carries it, and the router has it as an extension.
pub struct Caller(Option<Token>);

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Caller, Infallible> {
        let token = parts.extensions.get::<Token>();
        let carried = token.filter(|_| Token::is_carried(token, &parts.headers));
        Ok(Caller(carried.cloned()))
    }
}

impl Caller {
    pub fn token(&self) -> Option<&Token> {
        self.0.as_ref()
    }

    /// Refuses a request without the token; `what` says what it is about.
    pub fn require_token(&self, what: &str) -> Result<(), Refused> {
        let why =
            || format!("{what} needs the token in the file `token` of the node's data folder");
        self.token()
            .map(drop)
            .ok_or_else(|| Refused::with(unauthorized(&why())))
    }
}

/// The answer to a request that fails.
pub struct Refused(Box<Response>);

impl Refused {
    /// Answers with this.
    pub fn with(response: Response) -> Refused {
        Refused(Box::new(response))
    }

    /// Whether it asks the client to try again.
    pub fn is_temporary(&self) -> bool {
        self.0.headers().contains_key(header::RETRY_AFTER)
    }
}

impl<E: Into<Failure>> From<E> for Refused {
    fn from(error: E) -> Refused {
        Refused::with(error.into().into_response())
    }
}

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        *self.0
    }
}

/// A failure with another status than that of its kind.
pub fn with_status(status: StatusCode, kind: Kind, error: impl fmt::Display) -> Refused {
    Refused::with((status, Json(Failure::new(kind, error))).into_response())
}

pub fn bad_request(error: impl fmt::Display) -> Refused {
    with_status(StatusCode::BAD_REQUEST, Kind::Failed, error)
}

/// The body of a request, if it is whole.
pub type Body = Result<Bytes, BytesRejection>;

/// Reads the JSON in a body.
pub fn read<T: DeserializeOwned>(body: Body) -> Result<T, Refused> {
    serde_json::from_slice(&body.map_err(bad_request)?).map_err(bad_request)
}

pub async fn not_found() -> Response {
    let error = "not found; try / for the page, /live.ts for the stream, or /api/v1/status";
    (Extension(NoRoute), Failure::new(Kind::Refused, error)).into_response()
}
