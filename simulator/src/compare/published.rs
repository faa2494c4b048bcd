//! Each model in the setting of a figure that its authors published.

use super::{
    Error, Progress,
    contender::Variant,
    measures::Measures,
    rivals::{bar_gossip, flightpath, gossipsub, rotor},
};
use crate::{
    behaviour::{AdversarySpec, Kind},
    links::{Latency, Rates},
    settings::{Adversaries, Settings},
};
use std::{ops::RangeInclusive, time::Duration};

/// A published figure, and how to measure it in the model.
pub struct Anchor {
    /// The [name](super::Contender::name) of the protocol.
    pub protocol: &'static str,
    /// What is measured.
    pub figure: &'static str,
    /// What the authors say, and where.
    pub published: &'static str,
    /// The values that agree with it.
    pub agrees: RangeInclusive<f64>,
    settings: Settings,
    variant: Variant,
    read: fn(&Measures) -> Option<f64>,
}

impl Anchor {
    /// Those of all rivals.
    pub fn all() -> Vec<Anchor> {
        vec![
            bar_gossip(0.0),
            bar_gossip(0.2),
            flightpath(),
            gossipsub(),
            rotor(),
            #[cfg(feature = "plumtree")]
            plumtree(),
        ]
    }

    /// The model's figure in the world of this seed.
    ///
    /// # Errors
    /// `progress` said to stop.
    pub fn measure(&self, seed: u64, progress: Progress) -> Result<f64, Error> {
        let settings = Settings {
            seed,
            ..self.settings.clone()
        };
        let measures = self.variant.run(&settings, progress)?;
        Ok((self.read)(&measures).unwrap_or(f64::NAN))
    }
}

fn world(
    peers: usize,
    seconds: u64,
    (segment_ms, bits_per_s): (u16, u64),
    silent: f64,
) -> Settings {
    let mut settings = Settings::usual(peers, Duration::from_secs(seconds));
    settings.parameters.segment_ms = segment_ms;
    settings.bits_per_s = bits_per_s;
    settings.adversaries = vec![Adversaries::new(silent, AdversarySpec::only(Kind::Silent))];
    settings
}

/// Convergence counts updates, so each of the 50 updates of a round is a segment. The push size is uncertain; 2 gives 0.989.
fn bar_gossip(silent: f64) -> Anchor {
    let (figure, published, least) = match silent > 0.0 {
        false => (
            "updates within 10 s, 500 peers",
            "over 0.99 (abstract)",
            0.99,
        ),
        true => ("the same, 20 % Byzantine", "over 0.93 (abstract)", 0.93),
    };
    Anchor {
        protocol: "bar-gossip",
        figure,
        published,
        agrees: least..=1.0,
        settings: world(500, 50, (20, 256_000), silent),
        variant: Variant::of::<bar_gossip::BarGossip>(bar_gossip::Parameters {
            round: Duration::from_secs(1),
            lifetime: Duration::from_secs(10),
            updates: 1,
            push_size: 20,
            junk_alone: true,
        }),
        read: |measures| measures.within(10.0)?.on_time_ratio,
    }
}

/// The abstract gives no number; low jitter is taken to mean that at most 1 % of the rounds are late.
fn flightpath() -> Anchor {
    Anchor {
        protocol: "flightpath",
        figure: "rounds within 20 s, 500 peers, 10 % Byzantine",
        published: "\"low jitter\" (abstract)",
        agrees: 0.99..=1.0,
        settings: world(500, 100, (2000, 200_000), 0.1),
        variant: Variant::of::<flightpath::FlightPath>(flightpath::Parameters {
            round: Duration::from_secs(2),
            imbalance_percent: 10,
            trouble_rounds: 2,
            tail: 0,
        }),
        read: |measures| measures.within(20.0)?.on_time_ratio,
    }
}

/// Scenario 1 of Vac's "Scaling libp2p GossipSub for Large Messages" (2025), whose chart shows 4.7 duplicates; a fifth more or less
/// agrees.
fn gossipsub() -> Anchor {
    let mut settings = world(3000, 70, (10_000, 120_000), 0.0);
    settings.links.latency = Latency::Uniform {
        low_ms: 40.0,
        high_ms: 130.0,
    };
    settings.links.upload = Rates::Uniform {
        low_bits_per_s: 40_000_000,
        high_bits_per_s: 200_000_000,
    };
    Anchor {
        protocol: "gossipsub",
        figure: "copies per peer, 3,000 peers, 150 kB",
        published: "5.7 (Vac, 2025)",
        agrees: 4.56..=6.84,
        settings,
        variant: Variant::of::<gossipsub::Gossipsub>(gossipsub::Parameters {
            degree: [6, 8, 12],
            heartbeat: Duration::from_secs(1),
            expects_deliveries: false,
            chunks: super::rivals::Chunks(1),
        }),
        read: |measures| Some(measures.upload_ratio_mean),
    }
}

/// The segments are so large that headers hardly count.
fn rotor() -> Anchor {
    Anchor {
        protocol: "rotor",
        figure: "copies per peer, 200 peers, 1 MB",
        published: "2 (32 of 64 shreds)",
        agrees: 1.95..=2.05,
        settings: world(200, 30, (1000, 8_000_000), 0.0),
        variant: Variant::of::<rotor::Rotor>(rotor::Parameters {
            repair_after: None,
            measures: false,
        }),
        read: |measures| Some(measures.upload_ratio_mean),
    }
}

/// The crate's test `big_single_sender` demands a relative message redundancy below 0.2, with messages far apart.
#[cfg(feature = "plumtree")]
fn plumtree() -> Anchor {
    use super::rivals::plumtree;
    let mut settings = world(100, 150, (5000, 1_000_000), 0.0);
    settings.links.latency = Latency::Uniform {
        low_ms: 10.0,
        high_ms: 50.0,
    };
    Anchor {
        protocol: "plumtree",
        figure: "copies per peer, 100 peers, one sender",
        published: "under 1.2 (its tests)",
        agrees: 0.9..=1.2,
        settings,
        variant: Variant::of::<plumtree::Plumtree>(plumtree::sweep()[0]),
        read: |measures| Some(measures.upload_ratio_mean),
    }
}
