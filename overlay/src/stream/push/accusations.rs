//! Accusations: a member that many others refuse gets no help beyond what it is owed.
//!
//! A relay may starve some members and serve the others. Only the starved ones refuse it, and they tell the whole cluster.
//! Without this rule the others would still make up for what the relay itself misses.
//!
//! * **accusation**: each member has one vote, split equally among the members that it refuses. A member with more than a
//!   third of all votes against it is accused: the others grant it no subscription, and its request allowance does not
//!   grow. Relays still give it what they owe.
//!
//! The threshold cannot be lower than the share of Byzantine peers that a cluster may hold: a member that starves some
//! others looks the same as one that they slander. So a member that starves fewer than a third keeps that help. More than a
//! third can take it away from a few honest members, but not what their cluster and its neighbours owe them.

use super::{Members, StreamState};
use crate::{
    base::set::SlotSet,
    context::{links::LinkId, slot_table::SlotTable},
};

/// A whole vote.
const VOTE: u32 = 1024;

/// One member's ballot: the slots that it holds, and those of the members that it refuses.
struct Ballot {
    held: SlotSet,
    refused: SlotSet,
}

/// The slots of members with too many votes against them.
fn accused(ballots: &[Ballot]) -> SlotSet {
    let accusers = || ballots.iter().filter(|ballot| !ballot.refused.is_empty());
    let named = accusers().fold(SlotSet::EMPTY, |all, ballot| all.union(ballot.refused));
    let share = |ballot: &Ballot, held| {
        let against = ballot.refused.intersection(held).len();
        VOTE * u32::from(against) / u32::from(ballot.refused.len())
    };
    let accused = |held: &SlotSet| {
        let against: u32 = accusers().map(|ballot| share(ballot, *held)).sum();
        against * 3 > VOTE * ballots.len() as u32
    };
    let held = ballots.iter().map(|ballot| ballot.held);
    let held = held.filter(|held| !held.intersection(named).is_empty());
    held.filter(accused).fold(SlotSet::EMPTY, SlotSet::union)
}

impl Members {
    /// Counts the votes anew.
    pub fn count_accusations(&mut self, stream: &StreamState, table: &SlotTable) {
        // A member that sheds load refuses others without calling them silent.
        let ballot = |&link: &LinkId| Ballot {
            held: table.slots_of(link),
            refused: self
                .wants_of(stream, link, table)
                .map_or(SlotSet::EMPTY, |wants| {
                    wants.refused.intersection(wants.silent)
                }),
        };
        let ballots = table.cluster_members.iter().map(ballot);
        let ballots: Vec<Ballot> = ballots.filter(|ballot| !ballot.held.is_empty()).collect();
        self.accused = accused(&ballots);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        context::PeerContext,
        message::ShardWants,
        stream::{Stream, test_kit::member_of_32},
    };

    /// Members with a slot each; some refuse others.
    fn ballots(count: u8, refused: impl Fn(u8) -> SlotSet) -> Vec<Ballot> {
        let ballot = |slot| Ballot {
            held: SlotSet::one(slot),
            refused: refused(slot),
        };
        (0..count).map(ballot).collect()
    }

    #[test]
    fn starving_more_than_a_third_leads_to_accusation() {
        let starving = |many| {
            let refused = move |slot| match slot < many {
                true => SlotSet::one(20),
                false => SlotSet::EMPTY,
            };
            accused(&ballots(30, refused))
        };
        assert_eq!(starving(10), SlotSet::EMPTY);
        assert_eq!(starving(11), SlotSet::one(20));
    }

    #[test]
    fn a_vote_ends_with_its_connection_and_with_distrust() {
        let ends: [fn(&mut Stream, &mut PeerContext, LinkId); 2] = [
            |stream, context, link| stream.link_changed(context, link, false),
            Stream::distrust,
        ];
        for end in ends {
            let (mut stream, mut context) = member_of_32();
            let table = context.newest_table();
            let (&culprit, others) = table.cluster_members.split_first().unwrap();
            let slots = table.slots_of(culprit);
            let wants = ShardWants {
                silent: slots,
                refused: slots,
                ..ShardWants::default()
            };
            for &link in &others[..=table.cluster_members.len() / 3] {
                stream.on_wants(&mut context, link, table.epoch.own.wire_name(), wants);
            }
            assert_eq!(stream.push.members.accused, slots);
            end(&mut stream, &mut context, others[0]);
            assert_eq!(stream.push.members.accused, SlotSet::EMPTY);
        }
    }

    #[test]
    fn accusing_many_says_little_of_each() {
        let half = SlotSet::below(15);
        let accusers = |slot| match slot < 15 {
            true => SlotSet::EMPTY,
            false => half,
        };
        assert_eq!(accused(&ballots(30, accusers)), SlotSet::EMPTY);
    }
}
