//! An adversary from another crate.

use super::{Behaviour, Chain, Schedule, Scheduled};
use crate::span::Stretch;
use std::{fmt, sync::Arc};

/// A [`Behaviour`] of the caller's own, with its name. Every Byzantine peer has it beside the behaviour of its group, and at the
/// same times.
#[derive(Clone)]
pub struct Custom {
    name: String,
    start: Arc<dyn Fn(u64) -> Box<dyn Behaviour> + Send + Sync>,
}

impl Custom {
    /// `start` makes the behaviour of one more Byzantine peer. Results tell adversaries apart by `name` alone, so put its
    /// parameters there. Worlds repeat exactly only if its behaviours share no state and read no clock.
    pub fn new<B: Behaviour + 'static>(
        name: impl Into<String>,
        start: impl Fn() -> B + Send + Sync + 'static,
    ) -> Custom {
        Custom::seeded(name, move |_| start())
    }

    /// The same, where `start` gets the seed of the world, to draw from. All its Byzantine peers get the same one: for draws of
    /// their own, mix [`Place::me`](super::Place::me) in.
    pub fn seeded<B: Behaviour + 'static>(
        name: impl Into<String>,
        start: impl Fn(u64) -> B + Send + Sync + 'static,
    ) -> Custom {
        Custom {
            name: name.into(),
            start: Arc::new(move |seed| Box::new(start(seed))),
        }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The behaviour of one more peer that has it `during` some time, next to the real peer and before what else it does.
    pub(crate) fn before(
        &self,
        others: Option<Box<dyn Behaviour>>,
        during: Stretch,
        seed: u64,
    ) -> Box<dyn Behaviour> {
        let schedule = Schedule {
            from: during.from,
            until: during.to,
            rhythm: None,
        };
        let behaviour = (self.start)(seed);
        let own: Box<dyn Behaviour> = Box::new(Scheduled {
            schedule,
            behaviour,
        });
        Box::new(Chain([own].into_iter().chain(others).collect()))
    }
}

impl fmt::Debug for Custom {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.debug_tuple("Custom").field(&self.name).finish()
    }
}

impl PartialEq for Custom {
    fn eq(&self, other: &Custom) -> bool {
        self.name == other.name
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Options, Settings, World,
        behaviour::{Place, Withhold},
        moves::Move,
        settings::Adversaries,
    };
    use hamlet_overlay::{io::Output, network::view::Change};
    use std::{
        sync::atomic::{AtomicUsize, Ordering},
        time::Duration,
    };

    /// The trace hash of a world of seed 1 whose adversaries begin after a second.
    fn trace(behavior: &str, custom: Option<Custom>, moves: Vec<Move>) -> String {
        let adversaries = Adversaries {
            from_s: 1.0,
            ..Adversaries::new(0.25, behavior.parse().unwrap())
        };
        let settings = Settings {
            adversaries: vec![adversaries],
            bits_per_s: 50_000,
            moves,
            ..Settings::usual(24, Duration::from_secs(3))
        };
        let options = Options {
            custom,
            ..Options::default()
        };
        let mut world = World::with_options(settings, &options, 2).unwrap();
        world.run_until(world.end());
        world.figures().trace_hash
    }

    #[test]
    fn it_acts_as_the_same_behaviour_built_in() {
        let own = trace(
            "honest",
            Some(Custom::new("own", || Withhold::FromAll)),
            vec![],
        );
        assert_eq!(own, trace("withholding", None, vec![]));
        assert_ne!(own, trace("honest", None, vec![]));
    }

    #[test]
    fn it_gets_the_seed_of_its_world() {
        static SEEDS: AtomicUsize = AtomicUsize::new(0);
        let custom = Custom::seeded("seeded", |seed| {
            SEEDS.fetch_add(seed as usize, Ordering::Relaxed);
            Withhold::FromAll
        });
        let settings = Settings {
            seed: 77,
            adversaries: vec![Adversaries::new(0.25, "honest".parse().unwrap())],
            ..Settings::usual(24, Duration::from_secs(1))
        };
        let options = Options {
            custom: Some(custom),
            ..Options::default()
        };
        World::with_options(settings, &options, 1).unwrap();
        assert_eq!(SEEDS.load(Ordering::Relaxed), 6 * 77);
    }

    #[test]
    fn it_sees_epochs_begin() {
        static SEEN: AtomicUsize = AtomicUsize::new(0);
        struct Watcher;
        impl Behaviour for Watcher {
            fn begin_epoch(&mut self, _: &Place, _: &Change, _: &mut Vec<Output>) {
                SEEN.fetch_add(1, Ordering::Relaxed);
            }
        }
        let moves = vec![toml::from_str("at_s = 1.5\nof = { count = 2 }").unwrap()];
        trace("silent", Some(Custom::new("watcher", || Watcher)), moves);
        assert_eq!(SEEN.load(Ordering::Relaxed), 6);
    }
}
