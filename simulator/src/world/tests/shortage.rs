//! A source learns whether its audience can carry the stream.

use super::World;
use crate::{
    behaviour::{Behaviour, Custom, Place},
    options::Options,
    packets::Packets,
    settings::{Adversaries, Membership, Origin, Settings, Signatures, TERMS},
};
use hamlet_overlay::{
    base::time::{Duration, Time},
    io::Output,
    message::{Message, ReceiverReport},
    network::genesis::Parameters,
};

const BITS_PER_S: u64 = 2_000_000;

fn show(seed: u64, peers: usize, bits_per_s: u64, seconds: u64, links: &str) -> Settings {
    Settings {
        seed,
        network: Some(Origin::Init),
        membership: Membership::Dynamic,
        rules: TERMS,
        bits_per_s,
        signatures: Signatures::Simulated,
        parameters: Parameters::for_init(),
        links: toml::from_str(links).unwrap(),
        ..Settings::usual(peers, Duration::from_secs(seconds))
    }
}

/// The bit rates that the source names in its last ten seconds, one each second.
fn fitting_rates(seed: u64, upload: &str) -> Vec<u64> {
    let links = format!("upload = '{upload}'\nsource_upload_bits_per_s = 7_000_000");
    let settings = show(seed, 32, BITS_PER_S, 20, &links);
    let mut world = World::new(settings).unwrap();
    let rates = (10..20).filter_map(|second| {
        world.run_until(Time::ZERO + Settings::WARM_UP + Duration::from_secs(second));
        let mut receptions = world.actors().filter_map(|it| it.peer().reception(0));
        receptions.find_map(|it| it.fitting_bits_per_s)
    });
    rates.collect()
}

#[test]
fn a_source_names_a_lower_bit_rate_only_if_its_audience_has_too_little_upload() {
    for seed in 1..=2 {
        let rates = fitting_rates(seed, "2.2Mbit");
        assert!(
            rates.len() >= 5 && rates.iter().all(|it| (1..BITS_PER_S).contains(it)),
            "seed {seed}: {rates:?}"
        );
        assert_eq!(fitting_rates(seed, "10Mbit"), [0; 0], "seed {seed}");
    }
}

/// A show of 30 s at 6 Mbit/s. This share of its viewers is behind NAT.
fn over_the_internet(seed: u64, peers: usize, routers: f64, links: &str) -> Settings {
    let links = format!("routers = {routers:?}\nlatency = {{ kind = 'geographic' }}\n{links}");
    show(seed, peers, 6_000_000, 30, &links)
}

/// With an adaptive rate: the share that is on time from second 20 to 30, and the bit rate in that time.
fn settled(settings: Settings, custom: Option<Custom>) -> (f64, u64) {
    let options = Options {
        packets: Some(Packets::default()),
        adaptive_rate: true,
        custom,
        ..Options::default()
    };
    let mut world = World::with_options(settings, &options, 1).unwrap();
    world.run_until(Time::ZERO + Settings::WARM_UP + Duration::from_secs(20));
    let before = world.figures().stream_bytes;
    world.run_until(world.end());
    let figures = world.figures();
    let on_time = figures.course[2].on_time_ratio.unwrap();
    (on_time, 8 * (figures.stream_bytes - before) / 10)
}

#[test]
fn the_rate_falls_until_the_last_of_five_thin_nodes_plays() {
    for seed in 1..=6 {
        let links = "upload = '1.5Mbit'\nsource_upload_bits_per_s = 9_000_000";
        let (on_time, bits_per_s) = settled(over_the_internet(seed, 6, 0.7, links), None);
        assert!(on_time >= 0.97, "seed {seed}: {on_time}");
        // At a fixed rate these worlds carry about 1.5 Mbit/s.
        assert!(bits_per_s >= 900_000, "seed {seed}: {bits_per_s}");
    }
}

#[test]
fn the_rate_falls_no_further_while_waiting_viewers_return() {
    let links = "upload = '5Mbit'\nsource_upload_bits_per_s = 20_000_000\nloss = 0.01";
    let (on_time, bits_per_s) = settled(over_the_internet(1, 64, 0.7, links), None);
    assert!(on_time >= 0.97, "{on_time}");
    assert!(bits_per_s >= 2_000_000, "{bits_per_s}");
}

#[test]
fn nodes_that_only_a_forest_can_feed_keep_the_rate_while_it_forms() {
    for seed in 1..=4 {
        let links = "upload = '10Mbit'\nsource_upload_bits_per_s = 20_000_000\nloss = 0.005";
        let crowd = "sessions = { kind = 'flash_crowd', share = 1, at_s = 2, within_s = 2 }";
        let settings = Settings {
            churn: toml::from_str(crowd).unwrap(),
            ..over_the_internet(seed, 8, 0.0, links)
        };
        let (on_time, bits_per_s) = settled(settings, None);
        assert!(on_time >= 0.97, "seed {seed}: {on_time}");
        assert!(bits_per_s > 5_500_000, "seed {seed}: {bits_per_s}");
    }
}

/// Changes its receiver reports, and is honest otherwise.
struct Falsify(fn(&mut ReceiverReport));

impl Behaviour for Falsify {
    fn output(&mut self, _: &Place, mut output: Output, outputs: &mut Vec<Output>) {
        if let Output::Send { frame, .. } = &mut output
            && let Ok((Message::ReceiverReport { stream, mut report }, _)) = Message::decode(frame)
        {
            (self.0)(&mut report);
            *frame = Message::ReceiverReport { stream, report }.frame();
        }
        outputs.push(output);
    }
}

#[test]
fn with_upload_to_spare_false_reports_lower_the_rate_only_if_most_nodes_send_them() {
    let bits_per_s = |seed, share| {
        let links = "upload = '30Mbit'\nsource_upload_bits_per_s = 30_000_000";
        let settings = Settings {
            adversaries: vec![Adversaries::new(share, "honest".parse().unwrap())],
            ..over_the_internet(seed, 10, 0.7, links)
        };
        let has_nothing = || Falsify(|it| *it = ReceiverReport::default());
        settled(settings, Some(Custom::new("complain", has_nothing))).1
    };
    for seed in 1..=2 {
        let [few, most] = [0.3, 0.7].map(|share| bits_per_s(seed, share));
        assert!(few > 5_500_000, "seed {seed}: {few}");
        assert!(most < 3_000_000, "seed {seed}: {most}");
    }
}

#[test]
fn nodes_that_overstate_their_uplinks_do_not_keep_the_rate_too_high() {
    for seed in 1..=4 {
        let links = "upload = '1.5Mbit'\nsource_upload_bits_per_s = 9_000_000\nloss = 0.005";
        let settings = Settings {
            adversaries: vec![Adversaries::new(0.3, "honest".parse().unwrap())],
            ..over_the_internet(seed, 6, 0.7, links)
        };
        let overstates = || Falsify(|it| it.uplink_percent = u8::MAX);
        let (on_time, _) = settled(settings, Some(Custom::new("overstate", overstates)));
        assert!(on_time >= 0.97, "seed {seed}: {on_time}");
    }
}
