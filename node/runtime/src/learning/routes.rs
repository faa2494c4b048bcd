//! The learning tasks of the node.

use crate::learning::Learning;
use axum::{
    Json, Router,
    extract::State,
    routing::{get, post},
};
use hamlet_base::{
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_gossip_learning::peer::{Answer as Done, Request};
use hamlet_http::answer::{Body, Caller, Refused, bad_request, read};
use hamlet_live_learning::{
    participant::{Answer, Floor, Progress},
    task::{Own, Task},
};
use hamlet_overlay::base::hash::{Hash, unhex};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

/// A request about a task.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct About {
    /// The name of the task.
    pub task: String,
    /// Names of columns with their cells, for questions.
    #[serde(default)]
    pub question: BTreeMap<String, String>,
}

/// A task whose models this peer is to pass on, while their owner learns beside it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Carried {
    /// The text of the task.
    pub text: String,
    /// How the owner protects its rows.
    #[serde(flatten)]
    pub floor: Floor,
}

/// The work of a model's owner.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Steps {
    /// The name of the task.
    pub task: String,
    /// The answer to the last request; none at first.
    #[serde(default)]
    pub done: Option<Done>,
}

/// The peers of a demonstration have none.
type Tasks = Option<Arc<Learning>>;

pub(crate) fn routes(tasks: Tasks) -> Router {
    Router::new()
        .route("/api/v1/learning", get(show).post(join))
        .route("/api/v1/learning/ask", post(ask))
        .route("/api/v1/learning/carry", post(carry))
        .route("/api/v1/learning/new", post(write))
        .route("/api/v1/learning/steps", post(steps))
        .route("/api/v1/learning/leave", post(leave))
        .with_state(tasks)
}

async fn on_disk(
    state: &Tasks,
    change: impl FnOnce(&Learning) -> Result<Progress, Failure> + Send + 'static,
) -> Result<Progress, Failure> {
    let learning = state.clone().ok_or_else(nobody)?;
    blocking(move || change(&learning)).await
}

async fn show(State(state): State<Tasks>) -> Result<Json<Vec<Progress>>, Failure> {
    Ok(Json(learning(&state)?.progress()))
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
async fn join(
    State(state): State<Tasks>,
    caller: Caller,
    body: Body,
) -> Result<Json<Progress>, Refused> {
    caller.require_token("joining a learning task")?;
    let task = read::<About>(body)?.name()?;
    Ok(Json(on_disk(&state, move |it| it.join(task)).await?))
}

/// Writes a task for a model of the user's own.
async fn write(State(state): State<Tasks>, caller: Caller, body: Body) -> Result<String, Refused> {
    caller.require_token("writing a learning task")?;
    let own = read::<Own>(body)?;
    Ok(learning(&state)?.write_own(own)?.text())
}

/// Passes on the models of a task, while their owner learns beside the node.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
async fn carry(
    State(state): State<Tasks>,
    caller: Caller,
    body: Body,
) -> Result<Json<Progress>, Refused> {
    caller.require_token("joining a learning task")?;
    let Carried { text, floor } = read(body)?;
    Ok(Json(
        on_disk(&state, move |it| it.carry(&text, floor)).await?,
    ))
}

/// Takes in the work of a model's owner, and answers with the next request to it; `null` if that takes long.
async fn steps(
    State(state): State<Tasks>,
    caller: Caller,
    body: Body,
) -> Result<Json<Option<Request>>, Refused> {
    caller.require_token("learning beside the node")?;
    let Steps { task, done } = read(body)?;
    let task = name(&task)?;
    Ok(Json(learning(&state)?.request(task, done).await?))
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
async fn leave(
    State(state): State<Tasks>,
    caller: Caller,
    body: Body,
) -> Result<Json<Progress>, Refused> {
    caller.require_token("leaving a learning task")?;
    let task = read::<About>(body)?.name()?;
    Ok(Json(on_disk(&state, move |it| it.leave(task)).await?))
}

async fn ask(
    State(state): State<Tasks>,
    caller: Caller,
    body: Body,
) -> Result<Json<Answer>, Refused> {
    caller.require_token("asking the models")?;
    let about: About = read(body)?;
    Ok(Json(learning(&state)?.ask(about.name()?, &about.question)?))
}

impl About {
    /// A request about this task, without a question.
    pub fn of(task: &Task) -> About {
        About {
            task: task.name.to_string(),
            question: BTreeMap::new(),
        }
    }

    fn name(&self) -> Result<Hash, Refused> {
        name(&self.task)
    }
}

fn name(task: &str) -> Result<Hash, Refused> {
    let name = unhex(task).map(Hash);
    name.ok_or_else(|| bad_request("the name of a task is 64 hexadecimal digits"))
}

fn learning(state: &Tasks) -> Result<&Learning, Failure> {
    state.as_deref().ok_or_else(nobody)
}

fn nobody() -> Failure {
    Failure::new(
        Kind::Refused,
        "peers of a demonstration do not learn: start a node",
    )
}
