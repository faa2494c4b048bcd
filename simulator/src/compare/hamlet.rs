//! Hamlet's side of a comparison: the whole protocol in its own world.

use super::{
    Error, Progress,
    audience::Audience,
    measures::{Measures, Record},
};
use crate::{Options, settings::Settings, world::World};
use hamlet_overlay::base::time::Duration;

pub(super) fn run(
    settings: &Settings,
    options: &Options,
    progress: Progress,
) -> Result<Measures, Error> {
    let audience = Audience::draw(settings, options)?;
    let mut world = World::with_options(settings.clone(), options, 1)?;
    let end = world.end();
    while world.now() < end {
        world.run_until(end.min(world.now() + Duration::from_secs(1)));
        if !progress(world.now().as_micros() as f64 / end.as_micros() as f64) {
            return Err(Error::Stopped);
        }
    }
    match world.violations().first() {
        Some(violation) => Err(Error::Violation(violation.to_string())),
        None => Ok(record(&world).measures(settings, &audience)),
    }
}

pub(super) fn record(world: &World) -> Record {
    let ledger = world.ledger();
    let mut record = Record::new(ledger.by_peer.len());
    record.sent = ledger.by_peer.iter().map(|sent| sent.total()).collect();
    for (segment, arrivals) in (0..).zip(&ledger.by_segment) {
        for &(peer, micros) in &arrivals.decoded {
            record.decoded(peer, segment, Duration::from_micros(micros.into()));
        }
    }
    record
}
