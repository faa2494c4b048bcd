//! A source learns whether its audience can carry the stream.

use super::World;
use crate::settings::{Membership, Origin, Settings, Signatures, TERMS};
use hamlet_overlay::{
    base::time::{Duration, Time},
    network::genesis::Parameters,
};

const BITS_PER_S: u64 = 2_000_000;

/// The bit rates that the source names in its last ten seconds, one each second.
fn fitting_rates(seed: u64, upload: &str) -> Vec<u64> {
    let links = format!("upload = '{upload}'\nsource_upload_bits_per_s = 7_000_000");
    let settings = Settings {
        seed,
        network: Some(Origin::Init),
        membership: Membership::Dynamic,
        rules: TERMS,
        bits_per_s: BITS_PER_S,
        signatures: Signatures::Simulated,
        parameters: Parameters::for_init(),
        links: toml::from_str(&links).unwrap(),
        ..Settings::usual(32, Duration::from_secs(20))
    };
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
