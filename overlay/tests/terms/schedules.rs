//! Seeded schedules: faults of all kinds at once for two minutes, and then none. `SEED=7` runs that one alone.

use crate::{
    adversary::{Tactic, equivocate},
    show::{Backup, OWNER, Show, TICK, invited, key, seconds},
};
use hamlet_consensus::test_kit::Dice;
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    cluster::command::ClusterCommand,
    network::{admission::Admission, genesis::Publisher, roster::amendment::Amendment},
};
use std::{collections::BTreeMap, ops::Range, panic::catch_unwind};

/// One schedule.
struct Run {
    show: Show,
    dice: Dice,
    /// How many keys have run.
    keys: u8,
    tactics: BTreeMap<PeerId, Tactic>,
    /// When crashed peers start again, and when the partition ends.
    down: BTreeMap<PeerId, Time>,
    heals_at: Time,
    backups: Vec<Backup>,
    commands: Vec<ClusterCommand>,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut dice = Dice::new(seed, 0);
        let admission = if seed.is_multiple_of(2) {
            Admission::Open
        } else {
            invited()
        };
        let keys = dice.within(5, 16) as u8;
        let mut show = Show::of(admission, keys);
        let count = dice.within(0, u64::from(keys) * 3 / 10) as u8;
        let tactic = |number| (key(number), dice.pick(&Tactic::ALL).unwrap());
        let tactics: BTreeMap<PeerId, Tactic> = (1..=count).map(tactic).collect();
        println!("{keys} peers, {tactics:?}");
        show.course.oracle.byzantine.extend(tactics.keys());
        Run {
            backups: vec![show.backup()],
            show,
            dice,
            keys,
            tactics,
            down: BTreeMap::new(),
            heals_at: Time::NEVER,
            commands: Vec::new(),
        }
    }

    fn viewer(&mut self) -> PeerId {
        key(self.dice.within(1, u64::from(self.keys) - 1) as u8)
    }

    /// A peer crashes for up to this many seconds. Returns whether it was running.
    fn crash(&mut self, id: PeerId, most: u64) -> bool {
        let runs = !self.down.contains_key(&id);
        if runs {
            self.down
                .insert(id, self.show.now + seconds(self.dice.within(1, most)));
            self.show.crash(id);
        }
        runs
    }

    fn amend(&mut self) {
        let adversary = self
            .dice
            .pick(&self.tactics.keys().copied().collect::<Vec<_>>());
        let max_bits_per_s = self.dice.within(1, 4) << 20;
        let amendment = match (self.dice.below(4), adversary) {
            (0, Some(adversary)) => Amendment::Ban(adversary),
            (1, Some(adversary)) => Amendment::Unban(adversary),
            _ => Amendment::Certify(Publisher {
                stream: OWNER,
                max_bits_per_s,
            }),
        };
        self.show.ask_for(amendment);
    }

    /// Some fault happens. Returns what it was.
    fn fault(&mut self) -> &'static str {
        let viewer = self.viewer();
        match self.dice.below(12) {
            0 | 1 if self.heals_at == Time::NEVER => {
                self.heals_at = self.show.now + seconds(self.dice.within(3, 40));
                for _ in 0..self.dice.within(1, self.keys.into()) {
                    let apart = self.viewer();
                    self.show.course.apart.insert(apart);
                }
                "partition"
            }
            2 if self.crash(viewer, 50) => "a viewer crashes",
            3 if self.crash(viewer, 10) => {
                self.show.lose_disk(viewer);
                "a viewer loses its disk"
            }
            4 if self.crash(OWNER, 15) => {
                self.show.clock_behind = seconds(self.dice.below(2) * self.dice.below(10_000));
                let backup = self.dice.below(self.backups.len() as u64 * 2) as usize;
                match self.backups.get(backup) {
                    Some(backup) => self.show.restore(backup),
                    None if self.dice.chance(500) => self.show.lose_disk(OWNER),
                    None => return "the owner crashes",
                }
                "the owner is restored"
            }
            5 | 6 if !self.down.contains_key(&OWNER) => {
                self.backups.push(self.show.backup());
                self.amend();
                "amendment"
            }
            7 => {
                self.show.start(key(self.keys));
                self.keys += 1;
                "a newcomer"
            }
            8 if self.tactics.contains_key(&viewer) => {
                equivocate(&mut self.show, viewer);
                "two votes"
            }
            _ => {
                self.commands.extend(self.show.note(viewer));
                "a note"
            }
        }
    }

    /// Ends the faults whose time has come by then.
    fn repair(&mut self, by: Time) {
        if self.heals_at <= by {
            self.heals_at = Time::NEVER;
            self.show.heal();
        }
        for (id, _) in self.down.extract_if(.., |_, until| *until <= by) {
            self.show.start(id);
        }
    }

    fn run(mut self) {
        while self.show.now < Time::ZERO + seconds(120) {
            self.repair(self.show.now);
            if self.dice.chance(150) {
                let fault = self.fault();
                println!("{:?}: {fault}", self.show.now);
            }
            for (id, tactic) in &self.tactics {
                tactic.follow(&mut self.show, *id, &self.commands, &mut self.dice);
            }
            self.show.run_for(TICK);
        }
        self.repair(Time::NEVER);
        self.tactics.keys().for_each(|id| self.show.kill(*id));
        self.show.assert_recovers(seconds(150));
        println!(
            "recovered at {:?}, after {} terms",
            self.show.now,
            self.show.course.oracle.signed.len()
        );
    }
}

fn run(seeds: Range<u64>) {
    let chosen = std::env::vars().find(|(name, _)| name == "SEED");
    let chosen = chosen.map(|(_, seed)| seed.parse::<u64>().unwrap());
    let fails = |seed: &u64| {
        println!("seed {seed}");
        catch_unwind(|| Run::new(*seed).run()).is_err()
    };
    let failed: Vec<u64> = chosen
        .map_or(seeds, |seed| seed..seed + 1)
        .filter(fails)
        .collect();
    assert!(failed.is_empty(), "seeds {failed:?} fail");
}

#[test]
fn terms_are_safe_under_faults_and_recover_from_them() {
    run(0..8);
}

#[test]
#[ignore = "takes minutes"]
fn many_more_schedules() {
    run(8..200);
}
