//! The one list of what is wrong at a node, for `doctor` and the admin page. The log has each entry when it appears.

use crate::{
    diagnose::{diagnose, other_version},
    streaming::Streaming,
};
use axum::{Json, extract::State};
use hamlet_base::{diagnosis::Diagnosis, error::Failure};
use std::sync::Arc;

/// Those that parts of the node have raised, that of wanted peers with another version, and that of a channel's stream.
pub(super) async fn all(streaming: &Streaming) -> Result<Vec<Diagnosis>, Failure> {
    let mut all = streaming.diagnoses().list();
    let status = streaming.handle().status().await?;
    all.extend(other_version(&status, |it| it.is_wanted));
    if let Some(channel) = streaming.channel() {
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
