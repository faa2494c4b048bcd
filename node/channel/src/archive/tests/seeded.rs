//! Random weeks of a channel's shows. Video goes only by a stated rule and with a report, nothing hidden is served, and no finished show
//! that nobody has offered.

use super::{rig::*, *};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};

const SEEDS: u64 = 150;
const STEPS: usize = 60;

/// What the test knows without the archive.
struct Sent {
    show: u64,
    is_loop: bool,
    came: Instant,
    unix_ms: u64,
    /// How many starts there had been.
    run: usize,
}

pub(crate) struct Weeks {
    seed: u64,
    rig: Rig,
    random: ChaCha8Rng,
    source: Source,
    sent: BTreeMap<u64, Sent>,
    /// Shows that nobody may get, and those of which nothing may go.
    hidden: BTreeSet<u64>,
    pinned: BTreeSet<u64>,
    /// Shows that were offered by hand, or stored while shows were being offered.
    offered: BTreeSet<u64>,
    run: usize,
    /// How many reports there were at the last start.
    reported: usize,
    /// The shows that were begun, and those that were changed, while the list could not be written. A restart may undo that.
    unstored: BTreeSet<u64>,
    undecided: BTreeSet<u64>,
    rules: BTreeSet<Rule>,
}

impl Weeks {
    pub fn new(seed: u64) -> Weeks {
        let mut rig = Rig::new(shows(2));
        rig.segment_ms = 2_000;
        Weeks {
            seed,
            rig,
            random: ChaCha8Rng::seed_from_u64(seed),
            source: Source::Encoder,
            sent: BTreeMap::new(),
            hidden: BTreeSet::new(),
            pinned: BTreeSet::new(),
            offered: BTreeSet::new(),
            run: 0,
            reported: 0,
            unstored: BTreeSet::new(),
            undecided: BTreeSet::new(),
            rules: BTreeSet::new(),
        }
    }

    pub fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.random.next_u32() as usize % from.len()]
    }

    pub fn set_recording(&self, is_on: bool) {
        self.rig.archive.set_recording(is_on);
    }

    pub fn set_offering(&mut self, is_on: bool) {
        self.rig.set_offering(is_on);
    }

    pub fn step_clock(&self, seconds: i64) {
        self.rig.step_clock(1000 * seconds);
    }

    pub fn fill_disk(&self, is_full: bool) {
        self.rig.leave_free(if is_full { 0 } else { u64::MAX });
    }

    /// As the node does every few seconds.
    pub fn store_decisions(&mut self) {
        let is_stored = self.rig.archive.save_decisions().is_ok();
        assert!(is_stored || self.rig.free() == 0, "seed {}", self.seed);
        if is_stored {
            self.undecided.clear();
        }
    }

    /// Video comes, its source changes, time passes, or the streamer changes a show.
    pub fn perform(&mut self) {
        match self.pick(&[0, 0, 0, 0, 1, 1, 2, 2, 3, 3, 3]) {
            0 => (0..self.pick(&[2, 9, 35, 65])).for_each(|_| self.send()),
            1 => {
                self.source = self.pick(&[
                    Source::Encoder,
                    Source::Encoder,
                    Source::Browser,
                    Source::Loop,
                ]);
                self.rig.title = self.pick(&["a", "a", "b"]).into();
                self.rig.go_on_air(self.source);
            }
            2 => {
                let seconds = self.pick(&[4, 25, 60, 130, DAY]);
                self.rig.wait(seconds);
            }
            _ => self.change(),
        }
    }

    fn step(&mut self) {
        match self.random.next_u32() % 16 {
            0..11 => self.perform(),
            11 => _ = self.restart(),
            12 => {
                let seconds = self.pick(&[-86_400, -180, 180, 86_400]);
                self.step_clock(seconds);
            }
            13 => self.set_recording(!self.rig.archive.is_recording()),
            14 => {
                let is_on = self.pick(&[true, false, false]);
                self.set_offering(is_on);
            }
            _ => {
                let free = self.pick(&[
                    0,
                    RESERVE / 4,
                    RESERVE - 9_000,
                    RESERVE + 9_000,
                    u64::MAX,
                    u64::MAX,
                    u64::MAX,
                ]);
                self.rig.leave_free(free);
            }
        }
    }

    /// Returns whether the new options turn recording on.
    pub fn restart(&mut self) -> bool {
        if self.pick(&[true, false]) {
            let _ = self.rig.archive.flush();
        }
        let hour = Keep::Time(Duration::from_secs(3600));
        self.rig.retention = Retention {
            limits: Vec::from_iter(self.pick(&[None, None, Some(hour), Some(Keep::Bytes(60_000))])),
            shows: self.pick(&[None, Some(1), Some(3)]),
        };
        let before = self.stored();
        self.rig.restart();
        (self.run, self.reported) = (self.run + 1, self.rig.reports().len());
        self.rig.go_on_air(self.source);
        assert_eq!(
            self.stored(),
            before,
            "seed {}: shows keep their numbers",
            self.seed
        );
        self.unstored.append(&mut self.undecided);
        for number in std::mem::take(&mut self.unstored) {
            let index = self.rig.archive.index();
            let show = index.shows.iter().find(|it| it.number == number);
            if show.is_none_or(|it| it.public != Some(false)) {
                self.hidden.remove(&number);
            }
            if show.is_none_or(|it| !it.pinned) {
                self.pinned.remove(&number);
            }
        }
        self.rig.retention.is_set()
    }

    /// The show of each chunk.
    fn stored(&self) -> BTreeMap<u64, u64> {
        let index = self.rig.archive.index();
        index
            .shows
            .iter()
            .flat_map(|show| show.chunks.iter().map(|it| (it.first, show.number)))
            .collect()
    }

    fn change(&mut self) {
        let Some(shows) = Some(self.rig.archive.shows()).filter(|it| !it.is_empty()) else {
            return;
        };
        let any = self.random.next_u32() as usize % shows.len();
        let number = shows[self.pick(&[0, any])].number;
        let action = self.pick(&[
            Action::Hide,
            Action::Hide,
            Action::Offer,
            Action::Pin,
            Action::Unpin,
            Action::Remove,
        ]);
        self.offered
            .extend((action == Action::Offer).then_some(number));
        let mut others = self.stored();
        match (self.rig.archive.change(number, action), action) {
            (Err(refused), _) if refused.kind == Kind::Input => {}
            (Ok(()), Action::Remove) => {
                others.retain(|_, show| *show != number);
                self.hidden.insert(number);
            }
            (changed, _) => {
                assert!(
                    changed.is_ok() || self.rig.free() == 0 && action != Action::Remove,
                    "seed {}",
                    self.seed
                );
                self.undecided.extend(changed.is_err().then_some(number));
                let set = if matches!(action, Action::Pin | Action::Unpin) {
                    &mut self.pinned
                } else {
                    &mut self.hidden
                };
                set.remove(&number);
                set.extend(matches!(action, Action::Pin | Action::Hide).then_some(number));
            }
        }
        assert!(
            self.rig.chunks().iter().eq(others.keys()),
            "seed {}",
            self.seed
        );
    }

    fn send(&mut self) {
        let is_on = self.rig.archive.is_recording();
        let (seed, before, free, used) = (
            self.seed,
            self.rig.chunks(),
            self.rig.free(),
            self.rig.used(),
        );
        let shows = self.rig.archive.index().shows.clone();
        let is_stored = self.rig.send(1) == 0;
        let sent = Sent {
            show: self.rig.archive.index().current().number,
            is_loop: self.source == Source::Loop,
            came: self.rig.now(),
            unix_ms: self.rig.unix_ms(),
            run: self.run,
        };
        assert!(
            is_stored == is_on || is_on && (free < RESERVE + 2_000 || sent.is_loop),
            "seed {seed}: it fits"
        );
        for chunk in before.difference(&self.rig.chunks()) {
            self.rules
                .insert(self.judge_deletion(&self.sent[chunk], &sent, &shows, (free, used)));
        }
        if let Some(last) = self.sent.values().next_back() {
            let is_soon = match last.run == sent.run {
                true => sent.came - last.came < Duration::from_secs(120),
                false => sent.unix_ms < last.unix_ms + 120_000,
            };
            let is_listed = shows.iter().any(|it| it.number == last.show);
            if is_soon && is_listed && self.hidden.contains(&last.show) {
                self.hidden.insert(sent.show);
            }
        }
        // The number of a show that was never stored may be used again.
        if (free == 0 || !is_on) && shows.iter().all(|it| it.number != sent.show) {
            self.unstored.insert(sent.show);
        }
        if is_on && self.rig.archive.is_offering.load(Relaxed) {
            self.offered.insert(sent.show);
        }
        self.sent.insert(self.rig.next - 1, sent);
    }

    /// Returns the rule that allows it.
    fn judge_deletion(
        &self,
        gone: &Sent,
        by: &Sent,
        shows: &[Show],
        (free, used): (u64, u64),
    ) -> Rule {
        let (seed, retention) = (self.seed, &self.rig.retention);
        assert!(
            !self.pinned.contains(&gone.show),
            "seed {seed}: a pinned show has lost video"
        );
        assert!(
            gone.is_loop || !by.is_loop,
            "seed {seed}: a looped file has displaced a show"
        );
        let whole = shows
            .iter()
            .find(|it| it.number == gone.show)
            .unwrap()
            .whole();
        let later = shows
            .iter()
            .filter(|it| it.whole() > whole && it.marks.is_loop() == gone.is_loop);
        let later: BTreeSet<u64> = later.map(Show::whole).collect();
        let age = Duration::from_millis(by.unix_ms.saturating_sub(gone.unix_ms));
        let age = age.max(by.came - gone.came);
        let may_roll =
            retention.is_set() && retention.shows.is_none() || gone.is_loop && !by.is_loop;
        let is_allowed = |rule: &Rule| match rule {
            Rule::Count => retention
                .shows
                .is_some_and(|most| later.len() >= most.into()),
            Rule::Age => retention
                .limits
                .iter()
                .any(|it| matches!(it, Keep::Time(time) if age > *time)),
            Rule::Size => retention
                .limits
                .iter()
                .any(|it| matches!(it, Keep::Bytes(most) if used + 2_000 > *most)),
            Rule::Disk => may_roll && (RESERVE / 2..RESERVE + 2_000).contains(&free),
            Rule::Removed => false,
        };
        let mut reported = self
            .rig
            .reports()
            .into_iter()
            .skip(self.reported)
            .filter_map(|it| match it {
                Report::Deleting { show, rule } if show == gone.show => Some(rule),
                _ => None,
            });
        reported.rfind(is_allowed).unwrap_or_else(|| {
            panic!(
                "seed {seed}: show {} has lost video by no rule that was reported",
                gone.show
            )
        })
    }

    pub fn check_hidden(&self) {
        let (archive, seed) = (&self.rig.archive, self.seed);
        let listed = archive
            .offered()
            .into_iter()
            .chain(archive.kept())
            .map(|it| it.number);
        let chunks = self.rig.chunks().into_iter();
        let positions = chunks.flat_map(|it| {
            [
                Position::After(it),
                Position::At {
                    unix_ms: self.sent[&it].unix_ms,
                },
            ]
        });
        let read = positions
            .step_by(3)
            .flat_map(|it| numbers(archive, it))
            .map(|it| self.sent[&it].show);
        let served: BTreeSet<u64> = listed.chain(read).collect();
        assert!(
            served.is_disjoint(&self.hidden),
            "seed {seed}: {served:?} are served, {:?} hidden",
            self.hidden
        );
        let running = self
            .sent
            .values()
            .next_back()
            .filter(|it| it.run == self.run && (self.rig.now() - it.came).as_secs() < 30);
        assert!(
            served
                .difference(&self.offered)
                .all(|show| running.is_some_and(|it| it.show == *show)),
            "seed {seed}: {served:?} are served, {:?} offered",
            self.offered
        );
        let ends: BTreeMap<u64, Instant> = self
            .sent
            .values()
            .filter(|it| it.run == self.run)
            .map(|it| (it.show, it.came))
            .collect();
        let stopped = ends.iter().filter(|(show, end)| {
            self.hidden.contains(show) && (self.rig.now() - **end).as_secs() >= 3
        });
        assert!(
            stopped.map(|(_, end)| *end).max() <= archive.withheld(),
            "seed {seed}: a hidden show stays in the live window"
        );
    }
}

#[test]
fn video_goes_only_by_a_reported_rule_and_nothing_hidden_is_served() {
    let mut rules = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut weeks = Weeks::new(seed);
        for _ in 0..STEPS {
            weeks.step();
            weeks.check_hidden();
        }
        rules.append(&mut weeks.rules);
    }
    assert_eq!(
        rules,
        [Rule::Count, Rule::Age, Rule::Size, Rule::Disk].into()
    );
}
