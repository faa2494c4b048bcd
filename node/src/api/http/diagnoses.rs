//! The one list of what is wrong at a node, for `doctor` and the admin page. The log has each entry when it appears.

use super::{api::ApiState, status::diagnosis::diagnose};
use crate::{api::service::Service, diagnosis::Diagnosis, error::Failure};
use axum::{Json, extract::State};

/// Those that parts of the node have raised, and that of a channel's stream.
pub(super) async fn all(service: &Service) -> Result<Vec<Diagnosis>, Failure> {
    let mut all = service.diagnoses().list();
    if let Some(channel) = service.channel() {
        let status = service.handle().status().await?;
        all.extend(
            diagnose(service, &status, channel.stream())
                .await
                .filter(|it| !it.reason.is_idle()),
        );
    }
    Ok(all)
}

pub(super) async fn list(State(state): State<ApiState>) -> Result<Json<Vec<Diagnosis>>, Failure> {
    all(&state.service).await.map(Json)
}
