//! The options of `hamlet demo`.

use clap::Args;
use hamlet_overlay::base::duration;
use hamlet_peer::config::{Rate, parse_protocol};
use hamlet_transport::TransportKind;
use hamlet_video::ingest::source;
use std::{net::SocketAddr, path::PathBuf, str::FromStr, time::Duration};

#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Number of peers, including the source: 8 to 1024
    #[arg(long, env = "HAMLET_DEMO_PEERS", default_value_t = 24, value_name = "N", value_parser = clap::value_parser!(u16).range(8..=1024))]
    pub peers: u16,
    /// Let the network grow from the first number of peers to the second, by one every two seconds, for example 1..60
    #[arg(
        long,
        env = "HAMLET_DEMO_GROW",
        value_name = "FROM..TO",
        conflicts_with = "peers"
    )]
    pub grow: Option<Growth>,
    /// Replace this share of the peers by new ones every minute: 0.2 is a fifth
    #[arg(long, env = "HAMLET_DEMO_CHURN", default_value_t = 0.0, value_name = "SHARE", value_parser = parse_share)]
    pub churn: f64,
    /// Stream this instead of the built-in clip: a video file, - for standard input, or an address to which an encoder such as OBS sends, for
    /// example rtmp://127.0.0.1/live/stream
    #[arg(long, env = "HAMLET_DEMO_INPUT", value_name = "SOURCE")]
    pub input: Option<PathBuf>,
    /// The ffmpeg program to use; only MPEG-TS does without it
    #[arg(long, env = "HAMLET_FFMPEG", value_name = "PROGRAM", default_value = source::FFMPEG)]
    pub ffmpeg: PathBuf,
    /// Fill the stream up to this bit rate with empty packets, for example 1Mbit
    #[arg(long, env = "HAMLET_DEMO_RATE", value_name = "RATE")]
    pub rate: Option<Rate>,
    /// Let this share of the peers receive without relaying anything, for example 0.3; at most 0.9
    #[arg(long, env = "HAMLET_DEMO_SILENT", default_value_t = 0.0, value_name = "SHARE", value_parser = parse_silent)]
    pub silent: f64,
    /// Kill peers during the stream: 3@10 kills three of them after ten seconds; may be repeated
    #[arg(
        long,
        env = "HAMLET_DEMO_KILL",
        value_name = "N@SECONDS",
        value_delimiter = ','
    )]
    pub kill: Vec<Kill>,
    /// Delay every message between peers by this much, for example 50ms
    #[arg(long, env = "HAMLET_DEMO_LINK_DELAY", value_name = "TIME", value_parser = parse_time)]
    pub link_delay: Option<Duration>,
    /// Lose this share of the messages between peers, for example 0.01
    #[arg(long, env = "HAMLET_DEMO_LINK_LOSS", default_value_t = 0.0, value_name = "SHARE", value_parser = parse_share)]
    pub link_loss: f64,
    /// Highest bit rate of every connection between two peers, for example 2Mbit
    #[arg(long, env = "HAMLET_DEMO_LINK_RATE", value_name = "RATE")]
    pub link_rate: Option<Rate>,
    /// Protocol between the peers: quic or tcp
    #[arg(long, env = "HAMLET_DEMO_TRANSPORT", default_value = "quic", value_name = "PROTOCOL", value_parser = parse_protocol)]
    pub transport: TransportKind,
    /// Stop after this many seconds; without --grow and --churn such a run measures delivery alone, in clusters that never change [default:
    /// at Ctrl-C]
    #[arg(long, env = "HAMLET_DEMO_SECONDS", value_name = "SECONDS", value_parser = parse_seconds)]
    pub seconds: Option<f64>,
    /// At the end, write the figures as JSON to this file; - is standard output
    #[arg(long, env = "HAMLET_DEMO_JSON", value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// Seed of the random numbers that choose keys and faulty peers
    #[arg(
        long,
        env = "HAMLET_DEMO_SEED",
        default_value_t = 1,
        value_name = "NUMBER"
    )]
    pub seed: u64,
    /// Address of the page and players; port 0 picks a free port. Unless it is a loopback address, every request needs the token in the
    /// printed link
    #[arg(
        long,
        env = "HAMLET_DEMO_HTTP",
        default_value = "127.0.0.1:0",
        value_name = "ADDRESS"
    )]
    pub http: SocketAddr,
}

/// How many peers there are at first, and in the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Growth {
    pub from: u16,
    pub to: u16,
}

impl FromStr for Growth {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Growth, &'static str> {
        let parse = || {
            let (from, to) = text.split_once("..")?;
            let growth = Growth {
                from: from.trim().parse().ok()?,
                to: to.trim().parse().ok()?,
            };
            (1 <= growth.from && growth.from < growth.to && growth.to <= 256).then_some(growth)
        };
        parse()
            .ok_or("write how many peers at first and in the end, at most 256, for example 1..60")
    }
}

impl Options {
    /// How many peers there are at the beginning.
    pub fn founders(&self) -> usize {
        self.grow.map_or(self.peers, |grow| grow.from).into()
    }

    /// How many peers there are at most at a time.
    pub fn most(&self) -> usize {
        self.grow.map_or(self.peers, |grow| grow.to).into()
    }

    /// Whether the source owns the network, and clusters run agreement.
    pub fn has_terms(&self) -> bool {
        self.moves() || self.seconds.is_none()
    }

    /// Whether peers join or leave on their own.
    pub fn moves(&self) -> bool {
        self.grow.is_some() || self.churn > 0.0
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Kill {
    pub peers: usize,
    /// When, counted from the stream's beginning.
    pub at: Duration,
}

impl FromStr for Kill {
    type Err = String;

    fn from_str(text: &str) -> Result<Kill, String> {
        let parse = || {
            let (peers, at) = text.split_once('@')?;
            Some(Kill {
                peers: peers.trim().parse().ok()?,
                at: parse_time(at).ok()?,
            })
        };
        parse().ok_or_else(|| {
            "write how many peers and when, for example 3@10 for three peers after ten seconds"
                .to_owned()
        })
    }
}

/// A time with a unit, `50ms` or `1.5s`; a number alone is in seconds.
fn parse_time(text: &str) -> Result<Duration, String> {
    duration::parse(text, Some(duration::SECOND))
        .filter(|time| *time <= Duration::from_secs(86_400))
        .ok_or_else(|| "expected a duration of at most a day, for example 50ms or 1.5s".to_owned())
}

fn parse_seconds(text: &str) -> Result<f64, String> {
    parse_time(text)
        .map(|time| time.as_secs_f64())
        .ok()
        .filter(|seconds| *seconds >= 1.0)
        .ok_or_else(|| "write a number of seconds, at least 1 and at most a day".to_owned())
}

pub fn parse_share(text: &str) -> Result<f64, String> {
    text.parse()
        .ok()
        .filter(|share| (0.0..=1.0).contains(share))
        .ok_or_else(|| "write a share between 0 and 1, for example 0.3".to_owned())
}

fn parse_silent(text: &str) -> Result<f64, String> {
    parse_share(text)
        .ok()
        .filter(|share| *share <= 0.9)
        .ok_or_else(|| "write a share between 0 and 0.9, for example 0.3".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_units() {
        let ms = Duration::from_millis;
        assert_eq!(parse_time("50ms"), Ok(ms(50)));
        assert_eq!(parse_time("1.5s"), Ok(ms(1_500)));
        assert_eq!(parse_time("2"), Ok(ms(2_000)));
        for wrong in ["", "ms", "-1", "nan", "inf", "1e9", "five"] {
            assert!(parse_time(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn growth_goes_up() {
        let growth = Growth { from: 1, to: 60 };
        assert_eq!("1..60".parse(), Ok(growth));
        for wrong in ["", "5", "0..5", "5..5", "5..1", "1..1000", "1.."] {
            assert!(wrong.parse::<Growth>().is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn kills_name_peers_and_time() {
        let kill: Kill = "3@10".parse().unwrap();
        assert_eq!((kill.peers, kill.at), (3, Duration::from_secs(10)));
        assert!("3".parse::<Kill>().is_err());
        assert!("x@y".parse::<Kill>().is_err());
    }
}
