//! A source learns whether its audience can carry the stream.

use super::World;
use crate::{
    options::Options,
    packets::Packets,
    settings::{Membership, Origin, Settings, Signatures, TERMS},
};
use hamlet_overlay::{
    base::time::{Duration, Time},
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

/// Of a show at 6 Mbit/s with an adaptive rate: the share that is on time from second 30 to 40, and the bit rate in that time.
fn settled(seed: u64, peers: usize, links: &str) -> (f64, u64) {
    let links = format!("routers = 0.7\nlatency = {{ kind = 'geographic' }}\n{links}");
    let settings = show(seed, peers, 6_000_000, 40, &links);
    let options = Options {
        packets: Some(Packets::default()),
        adaptive_rate: true,
        ..Options::default()
    };
    let mut world = World::with_options(settings, &options, 1).unwrap();
    world.run_until(Time::ZERO + Settings::WARM_UP + Duration::from_secs(30));
    let before = world.figures().stream_bytes;
    world.run_until(world.end());
    let figures = world.figures();
    let on_time = figures.course[3].on_time_ratio.unwrap();
    (on_time, 8 * (figures.stream_bytes - before) / 10)
}

#[test]
fn the_rate_falls_until_the_last_of_five_thin_nodes_plays() {
    for seed in 1..=6 {
        let links = "upload = '1.5Mbit'\nsource_upload_bits_per_s = 9_000_000";
        let (on_time, bits_per_s) = settled(seed, 6, links);
        assert!(on_time >= 0.97, "seed {seed}: {on_time}");
        // At a fixed rate these worlds carry about 1.5 Mbit/s.
        assert!(bits_per_s >= 700_000, "seed {seed}: {bits_per_s}");
    }
}

#[test]
fn the_rate_falls_no_further_while_waiting_viewers_return() {
    let links = "upload = '5Mbit'\nsource_upload_bits_per_s = 20_000_000\nloss = 0.01";
    let (on_time, bits_per_s) = settled(1, 64, links);
    assert!(on_time >= 0.97, "{on_time}");
    assert!(bits_per_s >= 2_000_000, "{bits_per_s}");
}
