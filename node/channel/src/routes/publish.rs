//! Publishes the body of a request.

use crate::streaming::Streaming;
use axum::{
    Json,
    body::Body,
    extract::{Query, State, rejection::QueryRejection},
};
use futures::{StreamExt, future::ready, stream};
use hamlet_http::answer::{Caller, Refused, bad_request};
use hamlet_peer::config::Rate;
use hamlet_video::ingest::{Format, Input, Published};
use serde::Deserialize;
use std::{io, sync::Arc, time::Duration};
use tokio::{sync::mpsc, time::timeout};

/// How long to go on reading a body after its request was answered.
const LINGER: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Publishing {
    #[serde(default)]
    format: Format,
    rate: Option<Rate>,
}

pub(super) async fn publish(
    State(streaming): State<Arc<Streaming>>,
    caller: Caller,
    query: Result<Query<Publishing>, QueryRejection>,
    body: Body,
) -> Result<Json<Published>, Refused> {
    caller.require_token("publishing")?;
    let Query(Publishing { format, rate }) = query.map_err(bad_request)?;
    let published = streaming
        .publisher()
        .publish(lingering(body), format, rate)
        .await;
    Ok(Json(published.inspect_err(|error| {
        tracing::info!("publishing has stopped: {error}")
    })?))
}

/// The bytes of a request's body. Once nobody takes them any more, the rest is read for a moment: a client that is still sending
/// when the connection closes would not see the answer.
fn lingering(body: Body) -> Input {
    let (sender, receiver) = mpsc::channel(1);
    tokio::spawn(async move {
        let mut body = body.into_data_stream();
        while let Some(piece) = body.next().await {
            if sender.send(piece.map_err(io::Error::other)).await.is_err() {
                let _ = timeout(LINGER, body.for_each(|_| ready(()))).await;
                return;
            }
        }
    });
    Box::pin(stream::unfold(receiver, |mut receiver| async {
        Some((receiver.recv().await?, receiver))
    }))
}
