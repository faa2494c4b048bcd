use super::*;

/// Takes 1 ms at 10 Mbit/s.
const PACKET: usize = 1250;
const PLAIN: Line = Line {
    jitter_ms: 0.0,
    up_mbit: 10.0,
    down_mbit: 40.0,
    ..CABLE
};

/// The arrivals of packets that are sent up a line, one every millisecond.
fn arrivals(line: Line, seed: u64, packets: u32) -> Vec<Option<f64>> {
    let mut channel = Channel::new(Direction::Up, seed);
    (0..packets)
        .map(|ms| channel.send(&line, ms.into(), PACKET))
        .collect()
}

/// The share of lost packets among all, and among those that follow a lost one.
fn losses(line: Line) -> (f64, f64) {
    let all = arrivals(line, 1, 2_000_000);
    let lost = all.iter().filter(|it| it.is_none()).count() as f64;
    let pairs = all.windows(2).filter(|it| *it == [None, None]).count();
    (lost / all.len() as f64, pairs as f64 / lost)
}

#[test]
fn each_direction_has_its_rate() {
    for (direction, expected) in [
        (Direction::Up, [16.0, 17.0]),
        (Direction::Down, [15.25, 15.5]),
    ] {
        let mut channel = Channel::new(direction, 1);
        let arrivals = [(); 2].map(|()| channel.send(&PLAIN, 0.0, PACKET).unwrap());
        assert_eq!(arrivals, expected);
    }
}

#[test]
fn a_full_queue_drops_the_newest_packets_until_it_drains() {
    let mut channel = Channel::new(Direction::Up, 1);
    let burst = [(); 200].map(|()| channel.send(&PLAIN, 0.0, PACKET));
    assert_eq!(burst[100], Some(116.0));
    assert_eq!(burst[101..], [None; 99]);
    assert_eq!(channel.send(&PLAIN, 1.0, PACKET), Some(117.0));
    assert_eq!(channel.send(&PLAIN, 200.0, PACKET), Some(216.0));
}

#[test]
fn jitter_is_bounded_and_keeps_the_order() {
    let line = Line {
        jitter_ms: 8.0,
        ..PLAIN
    };
    let arrivals = arrivals(line, 1, 1000);
    assert!(arrivals.is_sorted());
    let mut delays = (0..)
        .zip(arrivals)
        .map(|(sent, at)| at.unwrap() - f64::from(sent));
    assert!(delays.clone().all(|ms| (16.0..24.0).contains(&ms)));
    assert!(delays.any(|ms| ms > 23.0));
}

#[test]
fn bursts_lose_as_much_as_independent_loss_but_in_runs() {
    for (line, expected) in [(WIFI, 0.002..0.008), (BURSTY_WIFI, 0.45..0.5)] {
        let (overall, after_a_loss) = losses(line);
        assert!((0.0045..0.0055).contains(&overall), "{overall}");
        assert!(expected.contains(&after_a_loss), "{after_a_loss}");
    }
}

#[test]
fn a_change_applies_to_later_packets_which_do_not_overtake() {
    let mut channel = Channel::new(Direction::Up, 1);
    let slow = Line {
        delay_ms: 100.0,
        up_mbit: 1.0,
        ..PLAIN
    };
    assert_eq!(channel.send(&slow, 0.0, PACKET), Some(110.0));
    assert_eq!(channel.send(&PLAIN, 1.0, PACKET), Some(110.0));
    assert_eq!(channel.send(&PLAIN, 100.0, PACKET), Some(116.0));
}

#[test]
fn the_seed_decides_the_trace() {
    let trace = |seed| arrivals(BURSTY_WIFI, seed, 100);
    assert_eq!(trace(1), trace(1));
    assert_ne!(trace(1), trace(2));
}
