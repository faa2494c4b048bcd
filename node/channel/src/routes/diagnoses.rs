//! The one list of what is wrong at a node, for `doctor` and the admin page. The log has each entry when it appears.

use crate::{diagnose::diagnose, streaming::Streaming};
use axum::{Json, extract::State};
use hamlet_base::{diagnosis::Diagnosis, error::Failure};
use std::sync::Arc;

/// Those that parts of the node have raised, and that of a channel's stream.
pub(super) async fn all(streaming: &Streaming) -> Result<Vec<Diagnosis>, Failure> {
    let mut all = streaming.diagnoses().list();
    if let Some(channel) = streaming.channel() {
        let status = streaming.handle().status().await?;
        all.extend(
            diagnose(streaming, &status, channel.stream())
                .await
                .filter(|it| !it.reason.is_idle()),
        );
    }
    Ok(all)
}

pub(super) async fn list(
    State(streaming): State<Arc<Streaming>>,
) -> Result<Json<Vec<Diagnosis>>, Failure> {
    all(&streaming).await.map(Json)
}
