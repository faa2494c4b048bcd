//! Churn: peers that leave and come back while their places in clusters stay theirs.

mod phases;
mod plan;
mod trace;

pub use phases::{Group, Phase};
pub use trace::{Session, TraceError};

use crate::{
    span::{MAX_S, Stretch},
    targets::Cast,
    wrong::{self, Wrong},
};
use hamlet_overlay::base::time::Time;
use serde::{Deserialize, Serialize};

/// When and how peers leave. The source stays.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Churn {
    /// When peers are there.
    pub sessions: Sessions,
    /// Their knowledge when they come back.
    pub state: State,
    /// Whether those who leave take leave, so that their neighbours know at once.
    pub announced: bool,
    /// More laws, each for some of the peers or of the time. They add to `sessions`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub phases: Vec<Phase>,
}

/// A peer's knowledge when it comes back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Its key and its place: it is a newcomer otherwise.
    #[default]
    Lost,
    /// All that it knew, as after a broken line.
    Kept,
}

/// When peers are there. Times are in seconds after the source cut its first segment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub enum Sessions {
    /// Always.
    #[default]
    None,
    /// Peers leave at a constant rate, whatever they did before.
    Poisson {
        /// The share of the peers there that leave in a minute.
        per_minute: f64,
        /// For how long they are away in the mean, in seconds; exponential.
        away_s: f64,
    },
    /// The longer a peer has been there the longer it stays, if the shape is below 1 (Stutzbach and Rejaie,
    /// IMC 2006, measured 0.34 to 0.59).
    Weibull {
        /// The shape.
        shape: f64,
        /// The scale: 63 % of sessions are shorter, in seconds.
        scale_s: f64,
        /// For how long peers are away in the mean, in seconds; exponential.
        away_s: f64,
    },
    /// Most sessions are short and some very long.
    Lognormal {
        /// The median, in seconds.
        median_s: f64,
        /// The standard deviation of the logarithm.
        sigma: f64,
        /// For how long peers are away in the mean, in seconds; exponential.
        away_s: f64,
    },
    /// Many are away at first and come nearly at once.
    FlashCrowd {
        /// The share of them.
        share: f64,
        /// When the first come.
        at_s: f64,
        /// For how long they come, in seconds; uniform.
        within_s: f64,
    },
    /// Many leave at once.
    MassDeparture {
        /// The share of them.
        share: f64,
        /// When.
        at_s: f64,
        /// After how many seconds they come back; left out, never.
        #[serde(default)]
        back_after_s: Option<f64>,
    },
    /// As a file says: a line `peer,from_s,to_s` for each session, the last number left out for one that does
    /// not end. Peers that are not in it are always there.
    Trace {
        /// Where the file is.
        file: String,
        /// Its content, once it was [read](Sessions::read).
        #[serde(skip)]
        read: Vec<Session>,
    },
}

/// Per peer, when it is away in a world that ends at `end`: in the order of time, apart from one another.
pub(crate) fn absences(
    churn: &Churn,
    cast: &Cast,
    byzantine: &[bool],
    end: Time,
) -> Vec<Vec<Stretch>> {
    match churn.phases.is_empty() {
        true => plan::by_one_law(&churn.sessions, cast, end),
        false => phases::absences(churn, cast, byzantine, end),
    }
}

impl Sessions {
    /// Reads the file of a trace; the others need none. `read` gives the text of a file by its name.
    ///
    /// # Errors
    /// If the file cannot be read, or a line of it makes no sense; the error names it.
    pub fn read(
        &mut self,
        read: impl FnOnce(&str) -> std::io::Result<String>,
    ) -> Result<(), TraceError> {
        if let Sessions::Trace { file, read: into } = self {
            let text = read(file).map_err(|error| TraceError::unreadable(file, &error))?;
            *into = trace::parse(file, &text)?;
        }
        Ok(())
    }
}

impl Churn {
    /// The departures per minute of a peer that is online, in the long run; `None` unless one law holds for all peers and all times.
    pub fn per_minute(&self) -> Option<f64> {
        match self.sessions {
            _ if !self.phases.is_empty() => None,
            Sessions::None => Some(0.0),
            Sessions::Poisson { per_minute, .. } => Some(per_minute),
            Sessions::Weibull { shape, scale_s, .. } => {
                Some(60.0 / (scale_s * libm::tgamma(1.0 + 1.0 / shape)))
            }
            Sessions::Lognormal {
                median_s, sigma, ..
            } => Some(60.0 / (median_s * libm::exp(sigma * sigma / 2.0))),
            _ => None,
        }
    }

    /// Says what is wrong with it in a world of this many peers; `at` is where it stands in the scenario.
    pub fn check(&self, at: &str, peers: usize) -> Result<(), Wrong> {
        self.sessions.check(at, peers)?;
        let mut phases = self.phases.iter().enumerate();
        phases.try_for_each(|(number, phase)| {
            phase.check(&wrong::field(at, format_args!("phases[{number}]")), peers)
        })
    }

    /// Whether it can depend on who is Byzantine which peers are there at the start.
    pub(crate) fn founders_depend_on_adversaries(&self) -> bool {
        let laws = self.phases.iter().map(|phase| &phase.sessions);
        let mut laws = laws.chain([&self.sessions]);
        laws.any(|law| matches!(law, Sessions::FlashCrowd { .. }))
            && self.phases.iter().any(|phase| phase.of != Group::All)
    }
}

impl Sessions {
    /// `at` is where the table stands whose field `sessions` this is.
    fn check(&self, at: &str, peers: usize) -> Result<(), Wrong> {
        let at = wrong::field(at, "sessions");
        let within =
            |name: &str, value, low, high| wrong::within(wrong::field(&at, name), value, low, high);
        match self {
            Sessions::None => Ok(()),
            Sessions::Poisson { per_minute, away_s } => {
                within("per_minute", *per_minute, 0.0, 60.0)?;
                within("away_s", *away_s, 0.1, MAX_S)
            }
            Sessions::Weibull {
                shape,
                scale_s,
                away_s,
            } => {
                within("shape", *shape, 0.1, 20.0)?;
                within("scale_s", *scale_s, 1.0, MAX_S)?;
                within("away_s", *away_s, 0.1, MAX_S)
            }
            Sessions::Lognormal {
                median_s,
                sigma,
                away_s,
            } => {
                within("median_s", *median_s, 1.0, MAX_S)?;
                within("sigma", *sigma, 0.0, 5.0)?;
                within("away_s", *away_s, 0.1, MAX_S)
            }
            Sessions::FlashCrowd {
                share,
                at_s,
                within_s,
            } => {
                within("share", *share, 0.0, 1.0)?;
                within("at_s", *at_s, 0.0, MAX_S)?;
                within("within_s", *within_s, 0.0, MAX_S)
            }
            Sessions::MassDeparture {
                share,
                at_s,
                back_after_s,
            } => {
                within("share", *share, 0.0, 1.0)?;
                within("at_s", *at_s, 0.0, MAX_S)?;
                within("back_after_s", back_after_s.unwrap_or(0.0), 0.0, MAX_S)
            }
            Sessions::Trace { file, read } => {
                if read.is_empty() {
                    let remedy = format!("no session of {file} was read");
                    return Err(Wrong::new(wrong::field(&at, "file"), remedy));
                }
                match read.iter().rfind(|session| session.peer as usize >= peers) {
                    None => Ok(()),
                    Some(session) => Err(Wrong::new(
                        wrong::field(&at, "file"),
                        format!(
                            "{file} tells of peer {}, and they are numbered from 0 to {}: raise `peers`",
                            session.peer,
                            peers - 1
                        ),
                    )),
                }
            }
        }
    }
}
