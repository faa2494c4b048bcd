//! Runs the peers of a [`Protocol`] through a world.

use super::{
    Error, Progress,
    audience::Audience,
    measures::Measures,
    network::{Event, Network},
    protocol::{Context, Protocol},
};
use crate::{Options, calendar::Entry, settings::Settings};
use hamlet_overlay::base::time::{Duration, Time};

/// Runs a protocol in the world of these settings. Equal settings give equal measures.
///
/// # Errors
/// The settings fail the [`check`](super::check), or `progress` said to stop.
pub fn run<P: Protocol>(
    settings: &Settings,
    parameters: &P::Parameters,
    progress: Progress,
) -> Result<Measures, Error> {
    run_with::<P>(settings, &Options::default(), parameters, progress)
}

/// The same in a world with options.
///
/// # Errors
/// See [`run`].
pub fn run_with<P: Protocol>(
    settings: &Settings,
    options: &Options,
    parameters: &P::Parameters,
    progress: Progress,
) -> Result<Measures, Error> {
    let mut network = Network::new(
        settings,
        Audience::draw(settings, options)?,
        P::chunks(parameters),
    );
    let mut peers: Vec<Option<P>> = network.audience.peers.iter().map(|_| None).collect();
    let end = network.cut(0) + settings.publishing + Settings::DRAIN;
    let mut until = Time::ZERO;
    while until < end {
        until = end.min(until + Duration::from_secs(1));
        while let Some(entry) = network.next(until) {
            happen(
                &mut network,
                &mut peers[entry.to as usize],
                parameters,
                entry,
            );
        }
        if !progress(until.as_micros() as f64 / end.as_micros() as f64) {
            return Err(Error::Stopped);
        }
    }
    Ok(network.record.measures(settings, &network.audience))
}

/// Lets an event happen to a peer, which is `None` while it is away.
fn happen<P: Protocol>(
    network: &mut Network<P::Message, P::Timer>,
    place: &mut Option<P>,
    parameters: &P::Parameters,
    entry: Entry<Event<P::Message, P::Timer>>,
) {
    let (me, from) = (entry.to, entry.from);
    let context = &mut Context { me, network };
    match (entry.event, place.as_mut()) {
        (Event::Starts, _) => {
            context.network.start(me);
            *place = Some(P::start(parameters, context));
        }
        (Event::Leaves, _) => {
            network.leave(me);
            *place = None;
        }
        (Event::Missed, _) => network.miss(me),
        (_, None) => {}
        (Event::Cuts(segment), Some(peer)) => {
            let chunks = context.network.chunks;
            for chunk in segment * chunks..(segment + 1) * chunks {
                peer.publish(context, chunk);
            }
            let next = segment + 1;
            if u64::from(next) < network.settings.segments() {
                network.enter(network.cut(next), me, me, Event::Cuts(next));
            }
        }
        (Event::Transport(event), _) => network.drive_host(me, from, event),
        (Event::Sent, _) => network.sent(me),
        (Event::Arrives(message, bytes), Some(peer)) => {
            if let Some(message) = context.network.arrive(me, from, message, bytes) {
                peer.receive(context, from, message);
            }
        }
        (Event::Receives(message), Some(peer)) => peer.receive(context, from, message),
        (Event::Wakes(timer), Some(peer)) => peer.wake(context, timer),
        (Event::Disconnected, Some(peer)) => {
            if context.network.confirm_disconnected(me, from) {
                peer.disconnected(context, from);
            }
        }
    }
}
