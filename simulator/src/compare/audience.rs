//! Who is in a world, when, on which line, and with which intent: the draws of Hamlet's own world.

use crate::{
    Options,
    behaviour::{AdversarySpec, Kind},
    churn::{Churn, State},
    packets::AccessLine,
    presence::{self, Away},
    random::{Purpose, Randomness},
    settings::{Settings, SettingsError},
    span::Stretch,
    targets::Cast,
    world::{active, are_byzantine, draw_byzantine, draw_sources},
    wrong::Wrong,
};
use hamlet_overlay::base::time::{Duration, Time};

/// A peer, by its index. Who comes in the place of a peer that left has a new one.
pub type Peer = u32;

/// A segment of the stream, by its number from 0.
pub type Segment = u32;

/// The longest deadline. A segment is scored only if the stream goes on for this long after it.
pub(super) const LONGEST_DEADLINE: Duration = Duration::from_secs(20);

/// What a peer is after. Each protocol has its own version of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conduct {
    /// It follows the protocol.
    Honest,
    /// It keeps its place in the overlay and takes what it gets, but gives nothing of the stream.
    Silent,
    /// It corrupts everything of the stream that it gives.
    Polluting,
}

/// One peer's part in a world.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attendee {
    pub conduct: Conduct,
    /// When it shows that conduct; it is honest otherwise.
    pub active: Option<Stretch>,
    /// Its line, in a world with packets.
    pub line: Option<AccessLine>,
    /// Zero for founders.
    pub comes: Time,
    pub leaves: Time,
    pub up_bits_per_s: Option<u64>,
    pub down_bits_per_s: Option<u64>,
}

/// Everybody who is in a world at some time.
pub(super) struct Audience {
    pub cast: Cast,
    pub source: Peer,
    pub peers: Vec<Attendee>,
    pub options: Options,
}

impl Audience {
    pub fn draw(settings: &Settings, options: &Options) -> Result<Audience, SettingsError> {
        check(settings)?;
        if !options.wait.is_zero() {
            return Err(Wrong::new("wait_s", NOT_MODELLED).into());
        }
        if options.adaptive_rate {
            return Err(Wrong::new("adaptive_rate", NOT_MODELLED).into());
        }
        options
            .packets
            .iter()
            .try_for_each(|it| it.check(settings))?;
        // Nothing that passes the check depends on clusters.
        let mut cast = Cast {
            seed: settings.seed,
            sources: draw_sources(settings),
            clusters: vec![0; settings.peers],
        };
        let kinds = draw_byzantine(settings, &cast);
        let crowd = presence::crowd(settings, &cast, &are_byzantine(&kinds));
        cast.clusters.resize(crowd.places.len(), 0);
        let (source, links) = (cast.sources[0], &settings.links);
        let uploads = Randomness::new(settings.seed, Purpose::Upload);
        let downloads = Randomness::new(settings.seed, Purpose::Download);
        let attendee = |peer: usize| {
            let kind = kinds[crowd.places[peer]];
            let conduct = kind.and_then(|kind| conduct(&settings.adversaries[kind].behavior));
            let (comes, leaves) = session(&crowd.absences[peer]);
            let up_bits_per_s = match peer == source {
                true => links.source_upload_bits_per_s,
                false => links.upload.draw(uploads, peer as u64),
            };
            let down_bits_per_s = links.download.draw(downloads, peer as u64);
            let line = options.packets.as_ref().map(|it| {
                it.line(crowd.places[peer], &cast.sources)
                    .with_rates(up_bits_per_s, down_bits_per_s)
            });
            Attendee {
                conduct: conduct.unwrap_or(Conduct::Honest),
                active: kind.map(|kind| active(&settings.adversaries[kind])),
                line,
                comes,
                leaves,
                up_bits_per_s: line.map_or(up_bits_per_s, |it| Some(it.upload?.bits_per_s)),
                down_bits_per_s,
            }
        };
        Ok(Audience {
            peers: (0..crowd.places.len()).map(attendee).collect(),
            source: source as Peer,
            options: options.clone(),
            cast,
        })
    }
}

/// When a peer that never returns comes, and when it leaves.
fn session(absences: &[Away]) -> (Time, Time) {
    let mut session = (Time::ZERO, Time::NEVER);
    for away in absences {
        match away.during.from {
            Time::ZERO => session.0 = away.during.to,
            from => session.1 = session.1.min(from),
        }
    }
    session
}

/// The counterpart of one of Hamlet's adversaries, if it has one. `mute` concerns agreement, which only Hamlet has.
fn conduct(behavior: &AdversarySpec) -> Option<Conduct> {
    let mut kinds = behavior.kinds.iter().filter(|kind| **kind != Kind::Mute);
    match (kinds.next(), kinds.next(), behavior.rhythm) {
        (Some(Kind::Silent | Kind::Withholding), None, None) => Some(Conduct::Silent),
        (Some(Kind::Polluter), None, None) => Some(Conduct::Polluting),
        _ => None,
    }
}

const NOT_MODELLED: &str = "the rivals' driver does not model this: leave it out";

/// Checks that all protocols can share the world of these settings.
///
/// # Errors
/// The field that only Hamlet's world could honour, and what to write instead.
pub fn check(settings: &Settings) -> Result<(), SettingsError> {
    settings.check()?;
    let refuse = |field: &str, remedy: &str| Err(Wrong::new(field, remedy).into());
    if settings.publishing < LONGEST_DEADLINE + settings.parameters.segment() {
        let remedy = "the last 20 s are not scored, since the longest deadline is 20 s: give 30 or more, and 40 with packets";
        return refuse("seconds", remedy);
    }
    for (number, some) in settings.adversaries.iter().enumerate() {
        if conduct(&some.behavior).is_none() {
            let remedy = format!(
                "the rivals have no version of `{}`: choose silent, withholding or polluter, with or without +mute",
                some.behavior
            );
            return refuse(&format!("adversaries[{number}].behavior"), &remedy);
        }
        if some.among.is_some() {
            let remedy = "the rivals have no clusters to draw from: leave out among";
            return refuse(&format!("adversaries[{number}]"), remedy);
        }
    }
    if settings.churn != Churn::default() && !settings.is_dynamic() {
        return refuse(
            "membership",
            "a comparison with churn needs dynamic membership",
        );
    }
    if settings.streams > 1 {
        return refuse("streams", "a comparison has a single stream: leave it out");
    }
    let unshared = [
        ("source", settings.source.lies()),
        ("churn.state", settings.churn.state == State::Kept),
        ("machines", !settings.machines.is_empty()),
        ("moves", !settings.moves.is_empty()),
        ("links.faults", !settings.links.faults.is_empty()),
    ];
    match unshared.into_iter().find(|(_, is_set)| *is_set) {
        Some((field, _)) => refuse(field, NOT_MODELLED),
        None => Ok(()),
    }
}
