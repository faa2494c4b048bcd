use super::{audience::Audience, measures::Record, *};
use crate::{
    Options, Settings, World,
    behaviour::{AdversarySpec, Attack, Kind},
    churn::Sessions,
    links::{Latency, Loss, Rates},
    settings::{Adversaries, Membership, Signatures},
};
use hamlet_overlay::base::time::{Duration, Time};

const SEED: u64 = 5;

fn world(peers: usize, share: f64, kind: Kind) -> Settings {
    Settings {
        seed: SEED,
        adversaries: vec![Adversaries::new(share, AdversarySpec::only(kind))],
        signatures: Signatures::Simulated,
        ..Settings::usual(peers, Duration::from_secs(24))
    }
}

fn with_churn(mut settings: Settings) -> Settings {
    settings.membership = Membership::Dynamic;
    settings.churn.sessions = Sessions::Poisson {
        per_minute: 1.5,
        away_s: 2.0,
    };
    settings
}

fn on_time(measures: &Measures, deadline_s: f64) -> f64 {
    measures.within(deadline_s).unwrap().on_time_ratio.unwrap()
}

#[test]
fn rivals_get_the_audience_of_hamlets_world_and_its_definition_of_on_time() {
    let mut settings = with_churn(world(12, 0.4, Kind::Withholding));
    settings.bits_per_s = 50_000;
    // So slow that some segments are late.
    settings.links.latency = Latency::Uniform {
        low_ms: 300.0,
        high_ms: 900.0,
    };
    let audience = Audience::draw(&settings, &Options::default()).unwrap();
    let mut world = World::new(settings.clone()).unwrap();
    let truth = world.truth();
    assert!(audience.peers.len() > 12, "seed {SEED}");
    assert_eq!(truth.directory.len(), audience.peers.len(), "seed {SEED}");
    assert_eq!(truth.sources, [audience.source as usize], "seed {SEED}");
    for (peer, who) in audience.peers.iter().enumerate() {
        assert_eq!(
            truth.byzantine[peer],
            who.conduct != Conduct::Honest,
            "seed {SEED}"
        );
        for now in (0..300).map(|tenths| Time::from_micros(tenths * 100_000)) {
            let is_there = (who.comes..who.leaves).contains(&now);
            assert_eq!(
                truth.was_there(peer, now, now),
                is_there,
                "seed {SEED}, peer {peer}"
            );
        }
    }
    world.run_until(world.end());
    let figures = world.figures();
    let measures = hamlet::record(&world).measures_over(&settings, &audience, settings.publishing);
    assert!(
        0.0 < figures.on_time_ratio && figures.on_time_ratio < 1.0,
        "seed {SEED}"
    );
    assert_eq!(
        on_time(&measures, 1.5),
        figures.on_time_ratio,
        "seed {SEED}"
    );
    assert_eq!(
        measures.source_upload_ratio, figures.source_upload_ratio,
        "seed {SEED}"
    );
}

/// The source sends each segment to everybody.
struct Star<const CONNECTS: bool>;

impl<const CONNECTS: bool> Protocol for Star<CONNECTS> {
    type Parameters = ();
    type Message = Segment;
    type Timer = ();

    const CONNECTS: bool = CONNECTS;

    fn start(_: &(), _: &mut Context<Self>) -> Self {
        Star
    }

    fn publish(&mut self, context: &mut Context<Self>, segment: Segment) {
        for to in context.sample(usize::MAX, |_| true) {
            context.send_data(to, segment, segment, context.segment_bytes() - 4);
        }
    }

    fn receive(&mut self, context: &mut Context<Self>, _: Peer, segment: Segment) {
        context.decoded(segment);
    }
}

#[test]
fn messages_take_the_time_of_latency_uplink_and_handshake() {
    let mut settings = world(5, 0.0, Kind::Silent);
    settings.links.latency = Latency::Constant { ms: 60.0 };
    let free = run::<Star<false>>(&settings, &(), &mut |_| true).unwrap();
    assert_eq!((on_time(&free, 0.1), free.source_upload_ratio), (1.0, 4.0));
    assert_eq!(free.upload_ratio_mean, 0.0);

    // The first of the 16 scored segments waits 240 ms for its connections.
    let connected = run::<Star<true>>(&settings, &(), &mut |_| true).unwrap();
    assert_eq!(
        [0.2, 0.3].map(|within| on_time(&connected, within)),
        [15.0 / 16.0, 1.0]
    );
    assert!(connected.upload_ratio_mean > 0.0);

    // A copy takes 40 ms, so the four arrive after 100, 140, 180 and 220 ms.
    settings.links.source_upload_bits_per_s = Some(6_250_000);
    let slow = run::<Star<false>>(&settings, &(), &mut |_| true).unwrap();
    assert_eq!(
        [0.1, 0.15, 0.2, 0.3].map(|within| on_time(&slow, within)),
        [0.25, 0.5, 0.75, 1.0]
    );
}

#[test]
fn a_newcomer_waits_for_the_tracker_and_what_never_comes_is_late() {
    let mut settings = with_churn(world(2, 0.0, Kind::Silent));
    settings.publishing = Duration::from_secs(40);
    settings.links.latency = Latency::Constant { ms: 60.0 };
    settings.churn.sessions = Sessions::FlashCrowd {
        share: 1.0,
        at_s: 1.0,
        within_s: 0.0,
    };
    // It is listed after 360 ms, and the next segment is cut 140 ms later.
    let measures = run::<Star<false>>(&settings, &(), &mut |_| true).unwrap();
    assert_eq!(measures.first_segment_ms_p50, Some(560.0));
    assert_eq!(measures.within(1.5).unwrap().owed, 9 * 4);

    let nothing = Record::new(2).measures(
        &settings,
        &Audience::draw(&settings, &Options::default()).unwrap(),
    );
    assert_eq!((nothing.newcomers, nothing.first_segment_ms_p50), (1, None));
    assert_eq!(on_time(&nothing, 20.0), 0.0);
}

#[test]
fn every_rival_delivers_and_suffers_from_silent_and_polluting_peers() {
    for rival in &contenders()[1..] {
        let of = |share, kind| {
            rival.variants[0]
                .run(&world(40, share, kind), &mut |_| true)
                .unwrap()
        };
        let (name, honest) = (rival.name, of(0.0, Kind::Silent));
        assert!(
            on_time(&honest, 20.0) > 0.9,
            "{name}, seed {SEED}: {honest:?}"
        );
        // Rivals that repair catch up in the end, so the harm is summed over all deadlines.
        let sum = |measures: &Measures| {
            DEADLINES_S
                .map(|within| on_time(measures, within))
                .iter()
                .sum::<f64>()
        };
        for kind in [Kind::Silent, Kind::Polluter] {
            let attacked = of(0.7, kind);
            assert!(
                sum(&attacked) < sum(&honest) - 0.3,
                "{name}, {kind:?}, seed {SEED}: {attacked:?}"
            );
        }
    }
}

#[test]
fn every_rival_repeats_itself_under_churn_on_slow_lines() {
    let mut settings = with_churn(world(16, 0.2, Kind::Polluter));
    settings.links.upload = Rates::Constant {
        bits_per_s: 3_000_000,
    };
    for rival in &contenders()[1..] {
        let variant = rival.variants.last().unwrap();
        let of = |seed| {
            variant
                .run(
                    &Settings {
                        seed,
                        ..settings.clone()
                    },
                    &mut |_| true,
                )
                .unwrap()
        };
        assert_eq!(of(SEED), of(SEED), "{}, seed {SEED}", rival.name);
        assert_ne!(of(SEED), of(SEED + 1), "{}, seed {SEED}", rival.name);
        assert_eq!(variant.run(&settings, &mut |_| false), Err(Error::Stopped));
    }
}

#[test]
fn packets_are_sent_again_and_cost_their_headers() {
    let mut settings = world(5, 0.0, Kind::Silent);
    (settings.publishing, settings.links.loss) =
        (Duration::from_secs(40), Loss::Random { share: 0.05 });
    let options = Options {
        packets: Some(Default::default()),
        ..Options::default()
    };
    let [messages, packets] = [Options::default(), options]
        .map(|it| run_with::<Star<true>>(&settings, &it, &(), &mut |_| true).unwrap());
    assert!(
        on_time(&messages, 20.0) < 0.99 && on_time(&packets, 1.5) == 1.0,
        "seed {SEED}: {packets:?}"
    );
    assert!(
        (4.3..4.8).contains(&packets.source_upload_ratio),
        "seed {SEED}: {packets:?}"
    );
}

#[test]
fn chunks_arrive_sooner_over_many_slow_hops_and_count_only_together() {
    let mut settings = world(100, 0.0, Kind::Silent);
    settings.links.latency = Latency::Constant { ms: 1.0 };
    settings.links.upload = Rates::Constant {
        bits_per_s: 8_000_000,
    };
    // In a dense mesh paths are short, and the duplicates of early chunks delay the later ones.
    let [whole, cut] = [24, 25].map(|it| {
        let variant = &contenders()[3].variants[it];
        assert!(variant.name().starts_with("D 3"));
        variant.run(&settings, &mut |_| true).unwrap()
    });
    assert!(
        on_time(&cut, 0.15) > on_time(&whole, 0.15) + 0.2,
        "seed {SEED}: {cut:?} {whole:?}"
    );

    let mut network = network::Network::<(), ()>::new(
        &settings,
        Audience::draw(&settings, &Options::default()).unwrap(),
        2,
    );
    assert_eq!(
        [1, 1, 2, 0].map(|chunk| network.completes(0, chunk)),
        [false, false, false, true]
    );
}

#[test]
fn overstated_uplinks_buy_the_relays_of_rotor_and_silence_can_begin_later() {
    let mut settings = world(40, 0.3, Kind::Silent);
    settings.links.upload = Rates::Constant {
        bits_per_s: 8_000_000,
    };
    settings.bits_per_s = 3_000_000;
    let of = |settings: &Settings, attack| {
        let measures = contenders()[4].variants[0].run_with(
            settings,
            &Options {
                attack,
                ..Options::default()
            },
            &mut |_| true,
        );
        on_time(&measures.unwrap(), 1.5)
    };
    assert!(
        of(&settings, None) > 0.99 && of(&settings, Some(Attack::Overstate)) < 0.1,
        "seed {SEED}"
    );

    // Half of the scored segments are cut before they begin.
    let mut settings = world(40, 0.7, Kind::Silent);
    settings.adversaries[0].from_s = 2.0;
    assert_eq!(of(&settings, None), 0.5, "seed {SEED}");
}
