//! Finds out what is stuck at a node, and why. It goes on once its reason is gone; restarting the node would not help.

use hamlet_channel::streaming::Streaming;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    cluster::{self, Part},
    context::report::Report,
};
use hamlet_peer::driver::AgreementStatus;
use serde::{Deserialize, Serialize};
use std::{fmt, time::Duration};

/// A member that was not heard from for this long is silent: five heartbeats.
const SILENT_AFTER: Duration = Duration::from_secs(5);
/// How long a peer may take after its start to hear from the others.
const BEGINNING: Duration = Duration::from_secs(15);
/// A source that published nothing for this long is silent.
const IDLE: Duration = Duration::from_millis(2_500);

/// Something that is stuck, or soon will be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standstill {
    /// The thing itself.
    pub what: Halted,
    /// Whether it still goes on, but not for long.
    pub soon: bool,
    /// Why, and what to do.
    pub why: String,
    /// Whether the owner's next term ends it, so that nobody has to act.
    pub ends_with_term: bool,
}

/// Things that may be stuck.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Halted {
    /// The stream that this node publishes.
    Stream,
    /// The agreement of the peer's cluster, or the peer's part in it.
    Agreement,
}

impl Halted {
    /// All of them.
    pub const ALL: [Halted; 2] = [Halted::Stream, Halted::Agreement];
}

impl fmt::Display for Standstill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.what {
            Halted::Stream => "this peer's stream",
            Halted::Agreement => "agreement",
        };
        let stops = if self.soon {
            "will soon stop"
        } else {
            "has stopped"
        };
        write!(f, "{what} {stops}: {}", self.why)
    }
}

pub(super) fn all(
    streaming: &Streaming,
    report: &Report,
    agreement: &AgreementStatus,
    running: Duration,
) -> Vec<Standstill> {
    let ends_with_term =
        streaming.handle().network().owner().is_some() && agreement.failed.is_none();
    let next = match ends_with_term {
        true => "; while the owner's node is up, it deals new clusters within about a minute",
        false => "",
    };
    // An owner counts its store as lost at every start, and its next roster ends that.
    let waits = |standing: &cluster::AgreementStatus| standing.part == Part::Waiting;
    let is_owner = streaming.handle().network().owner() == Some(streaming.handle().id());
    let is_usual =
        is_owner && agreement.failed.is_none() && agreement.standing.as_ref().is_some_and(waits);
    let agreement = of_agreement(agreement, streaming.handle().id(), running).filter(|_| !is_usual);
    let agreement = agreement.map(|why| Standstill {
        what: Halted::Agreement,
        soon: false,
        why: why + next,
        ends_with_term,
    });
    stream(streaming, report)
        .into_iter()
        .chain(agreement)
        .collect()
}

fn stream(streaming: &Streaming, report: &Report) -> Option<Standstill> {
    let me = streaming.handle().id();
    let network = streaming.handle().network();
    let mut publishers = network.publishers().iter();
    let number = publishers.position(|one| one.stream == me && one.max_bits_per_s > 0)? as u16;
    let stopped = report.streams.get(&number);
    let stopped = stopped.and_then(|counted| counted.stopped.as_ref());
    let idle = streaming.tally().published(number).map(|at| at.elapsed());
    // Without a source no segment is numbered, and so nobody would notice when there is space again.
    let is_busy = streaming.publisher().is_busy();
    let trouble = streaming.store_trouble().filter(|_| is_busy);
    let goes_on = idle.is_some_and(|idle| idle < IDLE);
    let why = match (stopped, trouble, idle) {
        (Some(why), ..) => format!("it has ended for good: {why}"),
        (None, Some(why), _) => format!("no more segments can be numbered ({why})"),
        (None, None, Some(idle)) if !goes_on => format!(
            "nothing was published for {} s; its source is silent, or `hamlet publish` has stopped",
            idle.as_secs()
        ),
        (None, None, _) => return None,
    };
    Some(Standstill {
        what: Halted::Stream,
        soon: goes_on,
        why,
        ends_with_term: false,
    })
}

fn of_agreement(status: &AgreementStatus, me: PeerId, running: Duration) -> Option<String> {
    if let Some(why) = &status.failed {
        return Some(why.clone());
    }
    let standing = status.standing.as_ref()?;
    let (up, all) = (members_up(status, me), standing.members.len());
    match standing.part {
        Part::Waiting => Some(
            "this peer lost its stored state; it takes part again from the next epoch".to_owned(),
        ),
        Part::Member | Part::Joining if up < standing.quorum && running > BEGINNING => {
            let quorum = standing.quorum;
            Some(format!(
                "{up} of {all} members of the cluster are up, and {quorum} have to be; video does not depend on that, but the cluster's log and topics wait for the others (see `hamlet cluster show`)"
            ))
        }
        Part::Member | Part::Joining | Part::Outside => None,
    }
}

/// How many members of the own cluster are up, as far as this one knows.
pub(crate) fn members_up(status: &AgreementStatus, me: PeerId) -> usize {
    let members = status
        .standing
        .iter()
        .flat_map(|standing| &standing.members);
    let is_heard =
        |heard: Option<Time>| heard.is_some_and(|at| status.now.since(at) < SILENT_AFTER);
    members
        .filter(|&&(peer, heard)| peer == me || is_heard(heard))
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::network::genesis::Model;

    fn status(heard_s: &[Option<u64>], part: Part) -> AgreementStatus {
        let at = |seconds: u64| Time::from_micros(seconds * 1_000_000);
        let members = (1..).zip(heard_s);
        let members =
            members.map(|(key, heard)| (PeerId([key; 32]), heard.map(|ago| at(100 - ago))));
        AgreementStatus {
            standing: Some(cluster::AgreementStatus {
                cluster: 0,
                epoch: 0,
                height: 0,
                view: 0,
                leader: PeerId([1; 32]),
                faults: 1,
                quorum: 3,
                model: Model::PartialSynchrony,
                asynchrony: None,
                members: members.collect(),
                part,
            }),
            entries: Vec::new(),
            evidence: Vec::new(),
            bars: Vec::new(),
            failed: None,
            now: at(100),
        }
    }

    #[test]
    fn agreement_says_why_it_stands_still() {
        let me = PeerId([1; 32]);
        let why = |status: &AgreementStatus, running| {
            of_agreement(status, me, Duration::from_secs(running))
        };
        let enough = status(&[None, Some(1), Some(4), None], Part::Member);
        assert_eq!(why(&enough, 60), None);
        let few = status(&[None, Some(1), Some(6), None], Part::Member);
        assert!(why(&few, 60).unwrap().starts_with("2 of 4 members"));
        assert_eq!(why(&few, 1), None, "it has hardly begun");
        assert_eq!(why(&status(&[None], Part::Outside), 60), None);
        assert!(why(&status(&[None], Part::Waiting), 60).is_some());
        let failed = AgreementStatus {
            failed: Some("the disk is full".into()),
            standing: None,
            ..few
        };
        assert_eq!(why(&failed, 1), Some("the disk is full".into()));
    }
}
