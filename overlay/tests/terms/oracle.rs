//! What has to hold at every moment. The oracle panics when it does not.

use hamlet_consensus::{Message as Agreement, reconfiguration::Tag, vote::Vote};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::PeerId,
        time::{Duration, Time},
        wire::Frame,
    },
    cluster::{
        Agreed, Part, Step,
        entry::{Act, Entry},
    },
    io::{Event, Output, Refusal},
    message::Message,
    network::{
        roster::{
            Reason, Roster,
            schedule::{LONGEST, SHORTEST},
        },
        view::{SegmentNumber, StreamNumber},
    },
    peer::Peer,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The byte that fills a segment which is published at this time.
pub fn filling(now: Time) -> u8 {
    (now.as_micros() >> 18) as u8
}

/// The text of a note that a peer writes in its present term.
pub fn note_of(peer: &Peer) -> String {
    peer.view().founding.term_tag().to_string()
}

/// All that honest peers have done.
#[derive(Default)]
pub struct Oracle {
    /// Peers of which nothing is expected.
    pub byzantine: BTreeSet<PeerId>,
    /// The rosters that the owner signed, in this order.
    pub signed: Vec<(Time, Arc<Roster>)>,
    /// The hashes of rosters that another key signed.
    pub forged: BTreeSet<Hash>,
    /// The keys that the owner's process knows evidence against, and when it last signed a roster.
    convicted: BTreeSet<PeerId>,
    signed_at: Option<Time>,
    /// The time of each peer's term.
    terms: BTreeMap<PeerId, u64>,
    /// The votes that left each peer, by epoch and view.
    votes: BTreeMap<(PeerId, Tag, u64), BTreeSet<Vote>>,
    /// Entries and members by term, cluster, and the number of the entry or epoch.
    entries: BTreeMap<(u64, u64, u64), Entry>,
    members: BTreeMap<(u64, u64, u64), Vec<PeerId>>,
    published: BTreeMap<(StreamNumber, SegmentNumber), u8>,
    /// When each peer last played a segment of each stream.
    pub played: BTreeMap<(PeerId, StreamNumber), Time>,
}

impl Oracle {
    fn is_honest(&self, peer: PeerId) -> bool {
        !self.byzantine.contains(&peer)
    }

    /// A peer starts, with a store that is its own and newest or not.
    pub fn started(&mut self, peer: &Peer, has_forgotten: bool) {
        let network = &peer.view().founding;
        let term = network.roster().map_or(0, |roster| roster.term().unix_ms);
        let before = self.terms.insert(peer.id(), term).unwrap_or(0);
        assert!(
            has_forgotten || term == before || !self.is_honest(peer.id()),
            "{:?} forgot its term in a crash",
            peer.id()
        );
        if network.owner() == Some(peer.id()) {
            self.convicted.clear();
            self.signed_at = None;
        }
    }

    /// Checks an output of a peer.
    pub fn output(&mut self, now: Time, peer: &Peer, output: &Output) {
        let id = peer.id();
        match output {
            _ if !self.is_honest(id) => {}
            Output::Event(event) => self.event(now, peer, event),
            Output::Agreement(Step::Send { frame, .. }) => self.sent(id, frame),
            Output::Deliver(segment) => {
                let filling = self.published.get(&(segment.stream, segment.number));
                let mut bytes = segment.payload.iter().flatten();
                assert!(
                    bytes.all(|byte| Some(byte) == filling),
                    "{id:?} plays something unsigned"
                );
                self.played.insert((id, segment.stream), now);
            }
            _ => {}
        }
    }

    fn event(&mut self, now: Time, peer: &Peer, event: &Event) {
        let id = peer.id();
        let is_owner = peer.view().founding.owner() == Some(id);
        match event {
            Event::Published { stream, segment } => {
                self.published.insert((*stream, *segment), filling(now));
            }
            Event::Convicted { culprit, .. } => {
                assert!(
                    !self.is_honest(*culprit),
                    "{id:?} convicts honest {culprit:?}"
                );
                self.convicted.extend(is_owner.then_some(*culprit));
            }
            Event::Agreed(Agreed::Proved(culprit)) => {
                assert!(
                    !self.is_honest(*culprit),
                    "{culprit:?} cast conflicting votes"
                );
            }
            Event::Agreed(
                failure @ (Agreed::Forked | Agreed::Failed(..) | Agreed::Outdated(_)),
            ) => {
                panic!("{id:?} reports {failure:?}");
            }
            Event::Stopped { why, .. } => panic!("{id:?} stops a stream: {why}"),
            Event::Refused {
                from,
                why: why @ (Refusal::Distrusted | Refusal::Malformed),
            } => {
                assert!(
                    !self.is_honest(*from),
                    "{id:?} distrusts honest {from:?}: {why:?}"
                );
            }
            Event::Term(roster) => {
                let term = roster.term();
                let is_known = self.signed.iter().any(|(_, one)| one.term() == term);
                if is_owner && !is_known && !self.forged.contains(&term.roster) {
                    self.sign(now, roster);
                }
                let is_signed = self.signed.iter().any(|(_, one)| one == roster);
                assert!(is_signed, "{id:?} takes up an unsigned roster");
                let before = self.terms.insert(id, term.unix_ms);
                assert!(
                    before <= Some(term.unix_ms),
                    "{id:?} goes back to an earlier term"
                );
            }
            _ => {}
        }
    }

    fn sign(&mut self, now: Time, roster: &Arc<Roster>) {
        if let Some(age) = self.signed_at.replace(now).map(|at| now.since(at)) {
            let least = match roster.reason() {
                Reason::Amendment => Duration::ZERO,
                Reason::Stall => SHORTEST * 4,
                _ => SHORTEST,
            };
            assert!(
                age >= least,
                "a term ends too early: after {age:?}, since {}",
                roster.reason()
            );
            assert!(age <= LONGEST, "a term ends too late: after {age:?}");
        }
        for member in roster.members() {
            let is_excluded = roster.banned().contains(&member) || self.convicted.contains(&member);
            assert!(!is_excluded, "excluded {member:?} is in a roster");
        }
        self.signed.push((now, roster.clone()));
    }

    /// No two votes that left an honest peer conflict, whether or not anybody got both.
    fn sent(&mut self, by: PeerId, frame: &Frame) {
        let Ok((Message::Agreement { epoch }, body)) = Message::decode(frame) else {
            return;
        };
        let vote = match Agreement::decode(&body).unwrap() {
            Agreement::Vote(signed) if !matches!(signed.vote, Vote::Seal(_)) => signed.vote,
            Agreement::Proposal(proposal) => Vote::Notarize(proposal.block.header.id()),
            _ => return,
        };
        let votes = self.votes.entry((by, epoch, vote.view())).or_default();
        let other = votes.iter().find(|other| other.contradicts(&vote));
        assert!(
            other.is_none(),
            "{by:?} cast conflicting votes: {other:?} and {vote:?}"
        );
        votes.insert(vote);
    }

    /// Compares what a peer knows of clusters with what all others knew.
    pub fn compare(&mut self, peer: &Peer) {
        if !self.is_honest(peer.id()) {
            return;
        }
        let (network, epoch) = (&peer.view().founding, peer.view().newest());
        for cluster in epoch.neighbours.iter().chain([&epoch.own]) {
            self.has_members(
                (cluster.term(), cluster.id, cluster.epoch),
                cluster.members(),
            );
        }
        let standing = peer.standing().filter(|one| one.part == Part::Member);
        let Some((standing, state)) = standing.zip(peer.state()) else {
            return;
        };
        let (term, cluster) = (network.term_tag(), standing.cluster);
        self.has_members((term, cluster, standing.epoch), state.members());
        for banned in network.roster().iter().flat_map(|roster| roster.banned()) {
            assert!(
                !state.members().contains(banned),
                "excluded {banned:?} has a place"
            );
        }
        for entry in state.entries() {
            let known = self.entries.entry((term, cluster, entry.number));
            assert_eq!(
                known.or_insert_with(|| entry.clone()),
                entry,
                "a cluster has two logs"
            );
            match &entry.act {
                Act::Note { text, .. } => {
                    assert_eq!(*text, note_of(peer), "a command crossed terms")
                }
                Act::Barred { peer, .. } => {
                    assert!(!self.is_honest(*peer), "honest {peer:?} is barred")
                }
                _ => {}
            }
        }
    }

    fn has_members(&mut self, epoch: (u64, u64, u64), members: &[PeerId]) {
        let known = self
            .members
            .entry(epoch)
            .or_insert_with(|| members.to_vec());
        assert_eq!(known, members, "epoch {epoch:?} has two memberships");
    }
}
