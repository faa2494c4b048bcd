//! What goes wrong in a schedule.

use super::cluster::{Cluster, Machine};
use crate::torture::oracle::Violation;
use hamlet_consensus::test_kit::Dice;
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    cluster::{
        card::Card,
        command::{LogEntry, Motion},
    },
};

/// When trouble begins, and when newcomers come.
const BEGIN: Time = Time::from_micros(2_000_000);

/// A schedule.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// All else follows from it.
    pub seed: u64,
    /// The founders.
    pub members: u8,
    /// The number of Byzantine members.
    pub adversaries: u64,
    /// Whether disks are lost, one at a time.
    pub loses_disks: bool,
    /// How many founders are replaced by newcomers, to whom records come late.
    pub replaced: usize,
    /// Of a thousand frames, how many are lost.
    pub loss_permille: u64,
    /// In a thousand steps, how often something happens to a member.
    pub trouble_permille: u64,
}

impl Plan {
    /// The schedule of a seed.
    pub fn draw(seed: u64) -> Plan {
        let mut dice = Dice::new(seed, 0);
        let members = dice.pick(&[4, 4, 4, 5, 7]).unwrap_or(4);
        let faults = u64::from(members - 1) / 3;
        let adversaries = dice.within(0, faults);
        let replaced = match dice.below(8) {
            0 if (members, adversaries) == (4, 0) => 4,
            0 | 1 => 1,
            _ => 0,
        };
        Plan {
            seed,
            members,
            adversaries,
            loses_disks: adversaries < faults && replaced == 0,
            replaced,
            loss_permille: dice.pick(&[0, 0, 10, 60]).unwrap_or(0),
            trouble_permille: dice.within(5, 40),
        }
    }
}

pub(super) struct Trouble {
    plan: Plan,
    dice: Dice,
    /// Newcomers, and whom each replaces.
    swaps: Vec<(Card, PeerId)>,
    /// The member that has lost its disk, until it holds everything again.
    refilling: Option<PeerId>,
}

impl Trouble {
    pub fn new(plan: &Plan) -> Trouble {
        Trouble {
            plan: *plan,
            dice: Dice::new(plan.seed, 3),
            swaps: Vec::new(),
            refilling: None,
        }
    }

    pub fn act(&mut self, cluster: &mut Cluster, is_storm: bool) -> Result<(), Violation> {
        let (now, is_storm) = (cluster.world.now, is_storm && cluster.world.now >= BEGIN);
        cluster.world.course.loss_permille = if is_storm { self.plan.loss_permille } else { 0 };
        if is_storm {
            self.replace(cluster);
            if self.dice.chance(self.plan.trouble_permille) {
                self.strike(cluster);
            }
        }
        let back = cluster
            .machines
            .iter()
            .filter(|(id, machine)| machine.down <= now && !cluster.world.peers.contains_key(id));
        back.map(|(id, _)| *id)
            .collect::<Vec<_>>()
            .into_iter()
            .try_for_each(|id| cluster.start(id))
    }

    fn strike(&mut self, cluster: &mut Cluster) {
        let honest = cluster.honest();
        let Some(victim) = self.dice.pick(&honest) else {
            return;
        };
        let until = cluster.world.now + Duration::from_millis(self.dice.within(50, 3_000));
        self.refilling
            .take_if(|id| cluster.machines[id].is_level(cluster.standing.as_ref()));
        match self.dice.below(12) {
            0 => honest.iter().for_each(|id| cluster.kill(*id, until)),
            1 => cluster
                .machines
                .values_mut()
                .for_each(|machine| machine.stalled = until),
            2 | 3 => drop(cluster.world.course.cut.insert(victim, until)),
            4 | 5 => drop(cluster.world.course.starved.insert(victim, until)),
            6 => cluster.machines.entry(victim).or_default().stalled = until,
            7 | 8 if self.plan.loses_disks && self.refilling.is_none() => {
                self.refilling = Some(victim);
                cluster.machines.insert(victim, Machine::default());
                cluster.kill(victim, until);
                cluster
                    .world
                    .disks
                    .entry(victim)
                    .or_default()
                    .lose(u128::from(self.dice.word()).to_le_bytes());
            }
            _ => cluster.kill(victim, until),
        }
    }

    /// Operators vote for all newcomers, and once these take part, against those whom they replace.
    fn replace(&mut self, cluster: &mut Cluster) {
        let honest = cluster.honest();
        for old in honest
            .iter()
            .take(self.plan.replaced)
            .skip(self.swaps.len())
        {
            let card = cluster.newcomer();
            let fed = cluster.world.now + Duration::from_secs(self.dice.within(4, 12));
            cluster.world.course.starved.insert(card.peer, fed);
            self.swaps.push((card, *old));
        }
        let takes_part = |card: &Card| {
            cluster
                .world
                .peers
                .get(&card.peer)
                .is_some_and(|peer| peer.state().is_some())
        };
        let are_in = self.swaps.iter().all(|(card, _)| takes_part(card));
        let Some(voter) = self.dice.pick(&honest).filter(|_| self.dice.chance(250)) else {
            return;
        };
        for (card, old) in &self.swaps {
            if !honest.contains(&card.peer) {
                cluster.say(voter, LogEntry::Wants(Motion::Add(Box::new(card.clone()))));
            } else if are_in && honest.contains(old) {
                cluster.say(voter, LogEntry::Wants(Motion::Remove(*old)));
            }
        }
    }
}
