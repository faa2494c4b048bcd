//! The behaviour of one adversary, as a value that can be written down: `silent`, `late:300+slander`, `polluter@4/8`.

use super::{
    Beg, Behaviour, Chain, Flood, Late, Mute, Pollute, Replay, Rhythm, Satiate, Schedule,
    Scheduled, Slander, Withhold,
};
use crate::units::{as_text, seconds};
use hamlet_overlay::base::{
    duration,
    time::{Duration, Time},
};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

/// The behaviour of one adversary: several things at once, all the time or on and off.
///
/// As text the kinds stand side by side with `+`, and `@ON/EVERY` in seconds follows if it is not all the time.
/// `on-off` is short for `silent@4/8`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct AdversarySpec {
    /// The things that it does.
    pub kinds: Vec<Kind>,
    /// When; `None` for all the time.
    pub rhythm: Option<Rhythm>,
}

/// One thing that an adversary does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// It follows the protocol.
    Honest,
    /// It gives nothing, and asks for no more than it lacks.
    Withholding,
    /// It gives nothing, and always asks everybody for everything.
    Silent,
    /// It gives to other adversaries only.
    ColludersOnly,
    /// It gives to members of its own cluster, and to no neighbours.
    Insular,
    /// It gives to all but this many percent of the others, the same for all adversaries.
    Partial(u8),
    /// It gives one segment in this many, the same for all adversaries: just enough to keep its place.
    Sparing(u8),
    /// It spoils everything that it gives.
    Polluter,
    /// It gives everything this many milliseconds late: just before it would be missed.
    Late(u16),
    /// As a root it claims that the other roots do not deliver.
    Slander,
    /// It gives what it owes, and always asks everybody for everything.
    NeverComplete,
    /// It sends whatever can be sent.
    Flood,
    /// It says again what was said before.
    Replay,
    /// It votes for nothing in its cluster's agreement, and gives nothing to it.
    Mute,
    /// It feeds others before their time, and starves this many percent of them.
    Satiation(u8),
}

/// The kinds by name, as they are when no number is given with them.
const KINDS: [(&str, Kind); 15] = [
    ("honest", Kind::Honest),
    ("withholding", Kind::Withholding),
    ("silent", Kind::Silent),
    ("colluders-only", Kind::ColludersOnly),
    ("insular", Kind::Insular),
    ("partial", Kind::Partial(50)),
    ("sparing", Kind::Sparing(2)),
    ("polluter", Kind::Polluter),
    ("late", Kind::Late(300)),
    ("slander", Kind::Slander),
    ("never-complete", Kind::NeverComplete),
    ("flood", Kind::Flood),
    ("replay", Kind::Replay),
    ("mute", Kind::Mute),
    ("satiation", Kind::Satiation(50)),
];

/// A name for going silent and coming back.
const ON_OFF: (&str, &str) = ("on-off", "silent@4/8");

impl Kind {
    /// The names of all kinds.
    pub fn names() -> impl Iterator<Item = &'static str> {
        KINDS.iter().map(|(name, _)| *name).chain([ON_OFF.0])
    }

    fn name(self) -> &'static str {
        let same = |(_, kind): &&(&str, Kind)| {
            std::mem::discriminant(kind) == std::mem::discriminant(&self)
        };
        KINDS.iter().find(same).map_or("", |(name, _)| name)
    }

    fn number(self) -> Option<u16> {
        match self {
            Kind::Partial(number) | Kind::Sparing(number) | Kind::Satiation(number) => {
                Some(number.into())
            }
            Kind::Late(ms) => Some(ms),
            _ => None,
        }
    }

    /// The same kind with another number; `None` if it has none, or not this one.
    fn with(self, number: u16) -> Option<Kind> {
        let percent = u8::try_from(number).ok().filter(|&percent| percent <= 100);
        match self {
            Kind::Partial(_) => percent.map(Kind::Partial),
            Kind::Satiation(_) => percent.map(Kind::Satiation),
            Kind::Sparing(_) => u8::try_from(number)
                .ok()
                .filter(|&every| every > 0)
                .map(Kind::Sparing),
            Kind::Late(_) => Some(Kind::Late(number)),
            _ => None,
        }
    }

    /// The behaviours of one more adversary of this kind; none if it is honest.
    fn start(self) -> Vec<Box<dyn Behaviour>> {
        match self {
            Kind::Honest => vec![],
            Kind::Withholding => vec![Box::new(Withhold::FromAll)],
            Kind::Silent => vec![Box::new(Withhold::FromAll), Box::<Beg>::default()],
            Kind::ColludersOnly => vec![Box::new(Withhold::FromOthers)],
            Kind::Insular => vec![Box::new(Withhold::FromNeighbours)],
            Kind::Partial(percent) => vec![Box::new(Withhold::FromVictims(percent))],
            Kind::Sparing(every) => vec![Box::new(Withhold::BetweenEvery(every))],
            Kind::Polluter => vec![Box::new(Pollute)],
            Kind::Late(ms) => vec![Box::new(Late::new(Duration::from_millis(ms.into())))],
            Kind::Slander => vec![Box::new(Slander)],
            Kind::NeverComplete => vec![Box::<Beg>::default()],
            Kind::Flood => vec![Box::<Flood>::default()],
            Kind::Mute => vec![Box::new(Mute)],
            Kind::Replay => vec![Box::<Replay>::default()],
            Kind::Satiation(victims) => vec![Box::new(Satiate::new(victims))],
        }
    }
}

impl AdversarySpec {
    /// One thing, all the time.
    pub fn only(kind: Kind) -> AdversarySpec {
        AdversarySpec {
            kinds: vec![kind],
            rhythm: None,
        }
    }

    /// The behaviour of one more adversary that does this within a stretch of time; `None` if it is honest.
    pub fn start(&self, from: Time, until: Time) -> Option<Box<dyn Behaviour>> {
        let mut all: Vec<Box<dyn Behaviour>> =
            self.kinds.iter().flat_map(|kind| kind.start()).collect();
        let all: Box<dyn Behaviour> = match all.len() {
            0 => return None,
            1 => all.remove(0),
            _ => Box::new(Chain(all)),
        };
        let schedule = Schedule {
            from,
            until,
            rhythm: self.rhythm,
        };
        Some(match schedule == Schedule::ALWAYS {
            true => all,
            false => Box::new(Scheduled {
                schedule,
                behaviour: all,
            }),
        })
    }
}

/// The text says nothing that an adversary can do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseSpecError {
    /// There is no such kind.
    #[error("no adversary is called `{0}`: choose from {names}, several with + between them", names = Kind::names().collect::<Vec<_>>().join(", "))]
    Name(String),
    /// The number does not fit.
    #[error(
        "`{0}`: a number after the colon goes with partial and satiation (percent starved), sparing (a segment in so many) and late (milliseconds)"
    )]
    Number(String),
    /// The rhythm is none.
    #[error("invalid rhythm `@{0}`: expected how long and how often in seconds, as @4/8")]
    Rhythm(String),
}

impl FromStr for AdversarySpec {
    type Err = ParseSpecError;

    fn from_str(text: &str) -> Result<AdversarySpec, ParseSpecError> {
        let text = if text.trim() == ON_OFF.0 {
            ON_OFF.1
        } else {
            text
        };
        let (kinds, rhythm) = match text.split_once('@') {
            None => (text, None),
            Some((kinds, rhythm)) => {
                let parsed = parse_rhythm(rhythm);
                (
                    kinds,
                    Some(parsed.ok_or_else(|| ParseSpecError::Rhythm(rhythm.to_owned()))?),
                )
            }
        };
        let kinds: Result<Vec<Kind>, ParseSpecError> = kinds.split('+').map(parse_kind).collect();
        Ok(AdversarySpec {
            kinds: kinds?,
            rhythm,
        })
    }
}

fn parse_kind(text: &str) -> Result<Kind, ParseSpecError> {
    let (name, number) = match text.split_once(':') {
        None => (text.trim(), None),
        Some((name, number)) => (name.trim(), Some(number.trim())),
    };
    let known = KINDS.iter().find(|(known, _)| *known == name);
    let (_, kind) = known.ok_or_else(|| ParseSpecError::Name(name.to_owned()))?;
    let Some(number) = number else {
        return Ok(*kind);
    };
    let number = match kind {
        Kind::Late(_) => duration::milliseconds(0..=u64::MAX)(number).ok(),
        _ => number.parse().ok(),
    };
    let kind = number.and_then(|number| kind.with(number));
    kind.ok_or_else(|| ParseSpecError::Number(text.trim().to_owned()))
}

fn parse_rhythm(text: &str) -> Option<Rhythm> {
    let (on, every) = text.split_once('/')?;
    let (on, every) = (seconds(on).ok()?, seconds(every).ok()?);
    (on <= every).then_some(Rhythm { on, every })
}

impl fmt::Display for AdversarySpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, kind) in self.kinds.iter().enumerate() {
            if place > 0 {
                f.write_str("+")?;
            }
            f.write_str(kind.name())?;
            if let Some(number) = kind.number() {
                write!(f, ":{number}")?;
            }
        }
        if let Some(Rhythm { on, every }) = self.rhythm {
            write!(f, "@{}/{}", on.as_secs_f64(), every.as_secs_f64())?;
        }
        Ok(())
    }
}

as_text!(AdversarySpec);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_may_have_units() {
        let read = |text: &str| text.parse::<AdversarySpec>().map(|it| it.to_string());
        for text in [
            "late:600@0.5/60",
            "late:600ms@500ms/1m",
            "late:0.6s@.5s/60 s",
        ] {
            assert_eq!(read(text).as_deref(), Ok("late:600@0.5/60"), "{text}");
        }
        for wrong in [
            "late:1h",
            "sparing:3s",
            "silent@0s/1s",
            "silent@1m/8s",
            "silent@1/2d",
        ] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
