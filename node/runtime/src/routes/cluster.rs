//! The state of agreement in the peer's own cluster, and what operators can do in it.

use super::log;
use axum::{
    Json, Router,
    extract::State,
    routing::{get, post},
};
use hamlet_base::error::{Failure, Kind};
use hamlet_http::answer::{Body, Caller, Refused, bad_request, read};
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    cluster::{
        self, Agreed,
        command::{ClusterCommand, LogEntry, MAX_NOTE_BYTES, Motion},
        entry::{Act, MembershipChange},
    },
    io::Event,
    network::genesis::Model,
};
use hamlet_peer::{
    driver::{AgreementStatus, PeerHandle},
    storage::data::card,
};
use serde::{Deserialize, Serialize};
use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{
    sync::{
        Notify,
        broadcast::{Receiver, error::RecvError},
    },
    time::timeout,
};

/// How long the cluster may take to decide.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a peer that leaves waits for that, where the next roster omits it anyway.
const FAREWELL: Duration = Duration::from_secs(10);

/// The state of agreement in a cluster, as one of its peers knows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// The number of the term, with which the numbers of clusters, epochs and log entries begin anew; 0 for that of the genesis.
    pub term: u64,
    /// The number of the cluster.
    pub cluster: u64,
    /// The newest epoch that this peer knows.
    pub epoch: u64,
    /// This peer's part in that epoch.
    pub part: Part,
    /// The network's assumptions about members and messages.
    pub fault_model: Model,
    /// The height up to which this member has executed the log.
    pub height: u64,
    /// The current view.
    pub view: u64,
    /// How many members may be faulty.
    pub faults: usize,
    /// How many members have to agree on a decision.
    pub quorum: usize,
    /// The members, in the order of their keys.
    pub members: Vec<MemberStatus>,
    /// Under synchrony: how many milliseconds ago more members than may be faulty were silent for longer than messages may take;
    /// `None` if that has not happened since the start.
    pub asynchrony_ms: Option<u64>,
    /// Why this peer had to stop taking part, if it did.
    pub failed: Option<String>,
}

/// A member of a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MemberStatus {
    /// Its key, in hexadecimal.
    pub peer: String,
    /// Whether it is this peer.
    pub me: bool,
    /// Whether it leads the view.
    pub leads: bool,
    /// How many milliseconds ago it was last heard from; `None` for this peer, and if it never was.
    pub heard_ms: Option<u64>,
}

/// The part of a peer in the newest epoch that it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    /// It is a member.
    Member,
    /// It is a member, and is fetching the state of the epoch.
    Joining,
    /// It lost its stored state, and takes part again from the next epoch.
    Waiting,
    /// It is not a member.
    Outside,
}

impl From<cluster::Part> for Part {
    fn from(part: cluster::Part) -> Part {
        match part {
            cluster::Part::Member => Part::Member,
            cluster::Part::Joining => Part::Joining,
            cluster::Part::Waiting => Part::Waiting,
            cluster::Part::Outside => Part::Outside,
        }
    }
}

/// The routes. `has_left` is notified once the peer has left its network.
pub(super) fn routes(handle: PeerHandle, has_left: Arc<Notify>) -> Router {
    Router::new()
        .route(
            "/api/v1/leave",
            post(leave).with_state((handle.clone(), has_left)),
        )
        .route("/api/v1/cluster", get(show))
        .route("/api/v1/cluster/log", get(log))
        .route("/api/v1/cluster/members", post(want))
        .route("/api/v1/cluster/notes", post(note))
        .with_state(handle)
}

async fn agreement(handle: &PeerHandle) -> Result<AgreementStatus, Failure> {
    Ok(handle.agreement().await?)
}

fn no_part(status: AgreementStatus) -> Failure {
    let why = match (status.failed, status.standing.map(|standing| standing.part)) {
        (Some(failed), _) => failed,
        (None, None) => "this demonstration runs without agreement".to_owned(),
        (None, Some(cluster::Part::Outside)) => {
            "it is not a member; operators add it with `hamlet member add`".to_owned()
        }
        (None, Some(_)) => {
            "it is waiting for the next epoch (see `hamlet cluster show`)".to_owned()
        }
    };
    let text = format!("this peer takes no part in its cluster's agreement: {why}");
    Failure::new(Kind::Refused, text)
}

async fn show(State(handle): State<PeerHandle>) -> Result<Json<ClusterStatus>, Failure> {
    let status = agreement(&handle).await?;
    let me = handle.id();
    let Some(standing) = status.standing.clone() else {
        return Err(no_part(status));
    };
    let ago = |at: Time| status.now.since(at).as_millis() as u64;
    let members = standing.members.iter().map(|&(peer, heard)| MemberStatus {
        peer: peer.to_string(),
        me: peer == me,
        leads: peer == standing.leader,
        heard_ms: heard.map(ago),
    });
    Ok(Json(ClusterStatus {
        term: (handle.network().roster()).map_or(0, |roster| roster.number()),
        cluster: standing.cluster,
        epoch: standing.epoch,
        part: standing.part.into(),
        fault_model: standing.model,
        height: standing.height,
        view: standing.view,
        faults: standing.faults,
        quorum: standing.quorum,
        members: members.collect(),
        asynchrony_ms: standing.asynchrony.map(ago),
        failed: status.failed,
    }))
}

async fn log(State(handle): State<PeerHandle>) -> Result<Json<Vec<log::LogEntry>>, Failure> {
    let status = agreement(&handle).await?;
    let part = status.standing.as_ref().map(|standing| standing.part);
    if part != Some(cluster::Part::Member) {
        return Err(no_part(status));
    }
    Ok(Json(
        status.entries.iter().map(log::LogEntry::from).collect(),
    ))
}

async fn note(
    State(handle): State<PeerHandle>,
    caller: Caller,
    body: Body,
) -> Result<Json<log::LogEntry>, Refused> {
    caller.require_token("writing into the log")?;
    let body = body.map_err(bad_request)?;
    let text = match std::str::from_utf8(&body) {
        Ok(text) if (1..=MAX_NOTE_BYTES).contains(&text.len()) => text.to_owned(),
        _ => {
            let limit = format!("a note must have 1 to {MAX_NOTE_BYTES} bytes of UTF-8 text");
            return Err(bad_request(limit));
        }
    };
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let log_entry = LogEntry::Note {
        text,
        written_unix_ms: now.map_or(0, |now| now.as_millis() as u64),
    };
    Ok(Json(decide(&handle, log_entry).await?))
}

/// How a peer left the network.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Left {
    /// The cluster that it left.
    pub cluster: u64,
    /// The cluster's first epoch without it; 0 if the cluster has not decided, and the network goes on without it in the next term.
    pub epoch: u64,
}

async fn leave(
    State((handle, has_left)): State<(PeerHandle, Arc<Notify>)>,
    caller: Caller,
) -> Result<Json<Left>, Refused> {
    caller.require_token("leaving the network")?;
    let left = go(&handle).await?;
    // Outside of a cluster the peer serves nobody, so the node stops after this answer.
    has_left.notify_one();
    Ok(Json(left))
}

/// Makes the peer leave, and waits until its cluster goes on without it.
async fn go(handle: &PeerHandle) -> Result<Left, Failure> {
    let mut events = handle.events();
    let outside = |status: &AgreementStatus| {
        let standing = status.standing.as_ref();
        let standing = standing.filter(|standing| standing.part == cluster::Part::Outside)?;
        Some(Left {
            cluster: standing.cluster,
            epoch: standing.epoch,
        })
    };
    let status = handle.agreement().await?;
    let Some(cluster) = status.standing.as_ref().map(|standing| standing.cluster) else {
        return Err(no_part(status));
    };
    let (network, with_term) = (handle.network(), Left { cluster, epoch: 0 });
    handle.leave().await?;
    let gone = async {
        loop {
            if let Some(left) = outside(&handle.agreement().await?) {
                let is_same_term = handle.network().scope() == network.scope();
                return Ok(if is_same_term {
                    left
                } else {
                    with_term.clone()
                });
            }
            if let Err(RecvError::Closed) = events.recv().await {
                return Err(hamlet_peer::driver::Stopped.into());
            }
        }
    };
    if network.owner().is_some() {
        let left = timeout(FAREWELL, gone).await;
        return left.unwrap_or(Ok(with_term));
    }
    timeout(TIMEOUT, gone).await.unwrap_or_else(|_| {
        let text = format!(
            "the cluster did not decide within {TIMEOUT:?}: too few of its members may be up, or this one is the last (see \
             `hamlet cluster show`). The node keeps trying; you can also stop it with Ctrl-C, and the others will remove it"
        );
        Err(Failure::new(Kind::Unreachable, text))
    })
}

/// A change of members that an operator votes for.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Wanted {
    /// Add the peer of this card.
    Add(String),
    /// Remove the member of this key.
    Remove(String),
}

async fn want(
    State(handle): State<PeerHandle>,
    caller: Caller,
    body: Body,
) -> Result<Json<log::LogEntry>, Refused> {
    caller.require_token("changing the members")?;
    let wanted: Wanted = read(body)?;
    let motion = match wanted {
        Wanted::Add(text) => {
            let network = handle.network().id();
            Motion::Add(Box::new(card::parse(&text, network).map_err(bad_request)?))
        }
        Wanted::Remove(key) => Motion::Remove(key.parse().map_err(bad_request)?),
    };
    Ok(Json(decide(&handle, LogEntry::Wants(motion)).await?))
}

/// Submits something to the cluster, and waits until it is in the log.
async fn decide(handle: &PeerHandle, log_entry: LogEntry) -> Result<log::LogEntry, Failure> {
    let submitted = async {
        loop {
            // Listens first: it may be decided at once.
            let events = handle.events();
            let Some(command) = handle.say(log_entry.clone()).await? else {
                return Err(no_part(handle.agreement().await?));
            };
            if let Some(entry) = entered(handle, events, &log_entry, &command).await? {
                return Ok(entry);
            }
        }
    };
    match timeout(TIMEOUT, submitted).await {
        Ok(entry) => entry,
        Err(_) => {
            let text = format!(
                "the cluster did not decide within {TIMEOUT:?}: too few of its members may be up (see `hamlet cluster show`). \
                 It may still do so later"
            );
            Err(Failure::new(Kind::Unreachable, text))
        }
    }
}

/// The entry that a command becomes; `None` if its term ends first.
async fn entered(
    handle: &PeerHandle,
    mut events: Receiver<(Time, Event)>,
    log_entry: &LogEntry,
    command: &ClusterCommand,
) -> Result<Option<log::LogEntry>, Failure> {
    let (me, id) = (handle.id(), command.id());
    loop {
        match events.recv().await {
            Ok((_, Event::Agreed(Agreed::Entry(entry)))) if is_of(&entry.act, me, log_entry) => {
                return Ok(Some(log::LogEntry::from(&entry)));
            }
            Ok((_, Event::Agreed(Agreed::Void(void, why)))) if void == id => {
                return Err(Failure::new(Kind::Refused, why));
            }
            Ok((_, Event::Agreed(Agreed::Rejected(why)))) => {
                return Err(Failure::new(Kind::Refused, why));
            }
            Ok((_, Event::Term(_))) => return Ok(None),
            Ok(_) => {}
            // The entry may be among the missed events.
            Err(RecvError::Lagged(_)) => {
                let status = agreement(handle).await?;
                let mut entries = status.entries.iter().rev();
                if let Some(entry) = entries.find(|entry| is_of(&entry.act, me, log_entry)) {
                    return Ok(Some(log::LogEntry::from(entry)));
                }
            }
            Err(RecvError::Closed) => return Err(hamlet_peer::driver::Stopped.into()),
        }
    }
}

/// Whether an entry is the result of what this peer submitted.
fn is_of(act: &Act, me: PeerId, log_entry: &LogEntry) -> bool {
    match (act, log_entry) {
        (
            Act::Note {
                by,
                text,
                written_unix_ms,
            },
            LogEntry::Note {
                text: said,
                written_unix_ms: at,
            },
        ) => (by, text, written_unix_ms) == (&me, said, at),
        (Act::Wanted { by, wish, .. }, LogEntry::Wants(motion)) => {
            let wanted = match motion {
                Motion::Add(card) => MembershipChange::Add(card.peer),
                Motion::Remove(peer) => MembershipChange::Remove(*peer),
            };
            (*by, *wish) == (me, wanted)
        }
        _ => false,
    }
}
