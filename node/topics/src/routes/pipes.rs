//! The status of the pipes that run beside this node, which they report every second.

use super::ApiState;
use axum::{Extension, Json, Router, extract::State, routing::get};
use hamlet_http::answer::{Body, Caller, Refused, read};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;

/// After this time without a word a pipe has ended.
const GONE: Duration = Duration::from_secs(4);
const PIPES_MAX: usize = 256;

/// How a pipe does.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The topic that it reads.
    pub from: String,
    /// The topic of its output.
    pub to: String,
    pub cursor: String,
    /// Records that it took in the last second.
    pub in_per_s: u64,
    /// Records that it printed.
    pub out_per_s: u64,
    /// Records after its cursor.
    pub lag_records: u64,
    /// How often its program had to begin anew.
    pub restarts: u64,
    /// Whether another copy does the work.
    pub standby: bool,
}

type Reports = Arc<Mutex<BTreeMap<(String, String), (Instant, Report)>>>;

pub(super) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/api/v1/pipes", get(list).post(take))
        .layer(Extension(Reports::default()))
}

async fn list(Extension(reports): Extension<Reports>) -> Json<Vec<Report>> {
    let reports = reports.lock().await;
    Json(
        reports
            .values()
            .filter(|(at, _)| at.elapsed() < GONE)
            .map(|(_, report)| report.clone())
            .collect(),
    )
}

async fn take(
    State(state): State<ApiState>,
    Extension(reports): Extension<Reports>,
    caller: Caller,
    body: Body,
) -> Result<Json<()>, Refused> {
    caller.require_token("reporting on a pipe")?;
    let (mut report, view) = (read::<Report>(body)?, state.topics.view()?);
    let (topic_log, agreed) = (view.topic_log(&report.from)?, view.agreed(&report.from));
    let cursor = agreed.and_then(|topic| topic.cursors.get(&report.cursor));
    report.lag_records = view
        .end(topic_log)
        .saturating_sub(cursor.map_or(topic_log.offsets.first, |cursor| cursor.offset));
    let mut reports = reports.lock().await;
    reports.retain(|_, (at, _)| at.elapsed() < GONE);
    if reports.len() < PIPES_MAX {
        reports.insert(
            (report.from.clone(), report.cursor.clone()),
            (Instant::now(), report),
        );
    }
    Ok(Json(()))
}
