//! Packets are too slow to simulate for every variant of a rival, so short runs without them choose a few.

use super::results::{Figure, Tried};
use crate::{interrupt, parallel, scenario::Scenario};
use hamlet_simulator::{
    compare::{Contender, Variant},
    links::Loss,
};
use std::time::Duration;

/// How many variants run with packets, the defaults among them.
const SHORTLIST: usize = 3;
const LENGTH: Duration = Duration::from_secs(50);

/// The variants of a protocol that run in a world: its defaults first.
pub fn shortlist<'a>(
    scenario: &Scenario,
    contender: &'a Contender,
    threads: usize,
) -> Vec<&'a Variant> {
    if !scenario.has_packets() || contender.variants.len() <= SHORTLIST {
        return contender.variants.iter().collect();
    }
    eprintln!("choosing parameters for {}", contender.title);
    let mut settings = scenario.settings(scenario.seeds.first());
    // The transport would send lost packets again.
    (settings.publishing, settings.links.loss) = (settings.publishing.min(LENGTH), Loss::None);
    let (defaults, others) = contender.variants.split_at(1);
    let ranks = parallel::map_on(threads, others, |variant| {
        let runs = variant
            .run(&settings, &mut |_| !interrupt::asked())
            .into_iter()
            .collect();
        let tried = Tried {
            parameters: variant.name().to_owned(),
            runs,
        };
        [
            1.0 - tried.delivery(),
            tried.mean(Figure::UploadMean).unwrap_or(0.0),
        ]
        .map(|it| (it * 1000.0) as u64)
    });
    let mut ranked: Vec<_> = ranks.into_iter().zip(others).collect();
    ranked.sort_by_key(|it| it.0);
    defaults
        .iter()
        .chain(ranked.into_iter().map(|it| it.1))
        .take(SHORTLIST)
        .collect()
}
