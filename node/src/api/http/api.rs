//! Answers to requests about the node and its network, and failures as answers.

use super::{
    access::{Token, unauthorized},
    events::{self, Readers},
    map::NetworkMap,
    metrics,
    people::NoRoute,
    status::Status,
};
use crate::{
    api::service::Service,
    error::{Failure, Kind},
    tickets::{self, Denial},
    topics::TopicError,
};
use axum::{
    Extension, Json,
    body::Bytes,
    extract::{State, rejection::BytesRejection},
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{IntoResponse, Response},
};
use hamlet_overlay::topic::Refusal;
use serde::de::DeserializeOwned;
use std::{fmt, sync::Arc};

/// The place where the next part begins.
pub(super) const PLACE: HeaderName = HeaderName::from_static("x-hamlet-place");
pub(super) const NO_STORE: (HeaderName, &str) = (header::CACHE_CONTROL, "no-store");
/// The seconds that a player is to wait at a full node.
const RETRY_AFTER: (HeaderName, &str) = (header::RETRY_AFTER, "2");

/// The state that all requests to a node share.
#[derive(Clone)]
pub(super) struct ApiState {
    pub service: Arc<Service>,
    /// The URL of this node's routes.
    pub base: String,
    /// The token for changes; without one nobody can change anything.
    pub token: Option<Token>,
    pub readers: Readers,
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let status = match self.kind {
            Kind::Failed | Kind::Configuration => StatusCode::INTERNAL_SERVER_ERROR,
            Kind::InUse => StatusCode::CONFLICT,
            Kind::Input => StatusCode::UNPROCESSABLE_ENTITY,
            Kind::Unreachable => StatusCode::SERVICE_UNAVAILABLE,
            Kind::Refused => StatusCode::NOT_FOUND,
            Kind::Disk => StatusCode::INSUFFICIENT_STORAGE,
        };
        (status, Json(self)).into_response()
    }
}

/// The answer to a request that fails.
pub(super) struct Refused(Box<Response>);

impl Refused {
    /// Answers with this.
    pub fn with(response: Response) -> Refused {
        Refused(Box::new(response))
    }

    /// Whether it asks the client to try again.
    pub fn is_temporary(&self) -> bool {
        self.0.headers().contains_key(RETRY_AFTER.0)
    }
}

impl<E: Into<Failure>> From<E> for Refused {
    fn from(error: E) -> Refused {
        Refused::with(error.into().into_response())
    }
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

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        *self.0
    }
}

/// A failure with another status than that of its kind.
pub(super) fn with_status(status: StatusCode, kind: Kind, error: impl fmt::Display) -> Refused {
    Refused::with((status, Json(Failure::new(kind, error))).into_response())
}

/// The answer to somebody who may not watch.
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

pub(super) fn bad_request(error: impl fmt::Display) -> Refused {
    with_status(StatusCode::BAD_REQUEST, Kind::Failed, error)
}

/// Refuses a request without the token; `what` says what it is about.
pub(super) fn require_token(
    state: &ApiState,
    headers: &HeaderMap,
    what: &str,
) -> Result<(), Refused> {
    match Token::is_carried(state.token.as_ref(), headers) {
        true => Ok(()),
        false => {
            let why =
                format!("{what} needs the token in the file `token` of the node's data folder");
            Err(Refused::with(unauthorized(&why)))
        }
    }
}

/// The body of a request, if it is whole.
pub(super) type Body = Result<Bytes, BytesRejection>;

/// Reads the JSON in a body.
pub(super) fn read<T: DeserializeOwned>(body: Body) -> Result<T, Refused> {
    serde_json::from_slice(&body.map_err(bad_request)?).map_err(bad_request)
}

impl ApiState {
    /// The token, if a request carries it.
    fn token_of(&self, headers: &HeaderMap) -> Option<&Token> {
        let token = self.token.as_ref();
        token.filter(|_| Token::is_carried(token, headers))
    }
}

pub(super) async fn status(
    State(state): State<ApiState>,
    headers: HeaderMap,
) -> Result<Json<Status>, Failure> {
    let status = Status::of(&state.service, &state.base).await?;
    Ok(Json(status.opened_by(state.token_of(&headers))))
}

pub(super) async fn metrics(
    State(state): State<ApiState>,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    let shows_topics = state.token_of(&headers).is_some();
    let text = metrics::text(&state.service, &state.base, shows_topics).await?;
    Ok(([(header::CONTENT_TYPE, metrics::CONTENT_TYPE)], text).into_response())
}

/// Whether the peer runs, and what is stuck. The answer is 200 even then: restarting the node would not help, since everything goes on once
/// its reason is gone.
pub(super) async fn health(State(state): State<ApiState>) -> Response {
    match Status::of(&state.service, &state.base).await {
        Ok(status) => {
            let still = status.standstill.iter().map(|one| format!("{one}\n"));
            let twin = status.twin.map(|twin| format!("{twin}\n"));
            let lines = ["the peer runs\n".to_owned()].into_iter();
            lines
                .chain(still)
                .chain(twin)
                .collect::<String>()
                .into_response()
        }
        Err(stopped) => (StatusCode::SERVICE_UNAVAILABLE, format!("{stopped}\n")).into_response(),
    }
}

/// Whether playback has received a verified segment where a decoder can start.
pub(super) async fn readiness(State(state): State<ApiState>) -> Response {
    let heard = state.service.playback().heard().await;
    if heard.values().any(|heard| heard.playable) {
        return "a player can start\n".into_response();
    }
    let says = match Status::of(&state.service, &state.base).await {
        Ok(status) => status
            .streams
            .iter()
            .map(|one| format!("{}\n", one.says))
            .collect(),
        Err(stopped) => format!("{stopped}\n"),
    };
    (StatusCode::SERVICE_UNAVAILABLE, says).into_response()
}

pub(super) async fn network(State(state): State<ApiState>) -> Result<Json<NetworkMap>, Failure> {
    let service = &state.service;
    let status = service.handle().status().await?;
    service.meet(&status.around);
    let me = Some(service.handle().id());
    Ok(Json(NetworkMap::of(service.numbers(), me, [&status])))
}

pub(super) async fn events(
    State(state): State<ApiState>,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    let (channel, response) = state.readers.admit()?;
    tokio::spawn(async move {
        // The page may be closed at any time.
        let _ = events::follow(
            &state.service,
            &state.base,
            state.token_of(&headers),
            channel,
        )
        .await;
    });
    Ok(response)
}

pub(super) async fn not_found() -> Response {
    let error = "not found; try / for the page, /live.ts for the stream, or /api/v1/status";
    (Extension(NoRoute), Failure::new(Kind::Refused, error)).into_response()
}
