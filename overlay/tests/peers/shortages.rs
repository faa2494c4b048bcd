//! A shortage costs its own share, only those who have it, and only while it lasts.

use crate::{
    subscriptions::{reception, supply},
    town::{Downlink, Town, seconds},
    uplinks::{shard_bits, viewers},
};
use hamlet_overlay::{
    base::identity::PeerId,
    io::{Cut, Input},
    network::{admission::Admission, genesis::Parameters, view::SegmentNumber},
    test_kit::SEGMENT,
};

/// The stream's rate, and the segments of a group of pictures.
const RATE: u64 = 960_000;
const GROUP: u64 = 8;

struct Show {
    town: Town,
    viewers: Vec<PeerId>,
    next: SegmentNumber,
}

impl Show {
    fn new(clusters: u8, size: u8) -> Show {
        println!("{clusters} clusters of {size}");
        let mut town = Town::under(1, clusters, size, Admission::Open, |parameters| {
            *parameters = Parameters {
                g_max: if clusters > 1 { size } else { 32 },
                ..Parameters::for_init()
            };
        });
        town.watch();
        town.run_for(seconds(1));
        let viewers = viewers(&town);
        let mut show = Show {
            town,
            viewers,
            next: 0,
        };
        show.run(3);
        show
    }

    fn measure_source(&mut self, bits_per_s: Option<u64>) {
        let source = self.town.source();
        self.town
            .peers
            .get_mut(&source)
            .unwrap()
            .measure_uplink(bits_per_s);
    }

    /// Publishes groups of pictures. Returns the share of their segments that each viewer plays within 1.5 s and can
    /// decode, and the source's upload in streams.
    fn run(&mut self, groups: u64) -> (Vec<f64>, f64) {
        const DEADLINE: u64 = 6;
        let (first, count, source) = (self.next, groups * GROUP, self.town.source());
        let (mut good, before) = (vec![0; self.viewers.len()], shard_bits(&self.town, source));
        for number in first..first + count {
            let cut = Cut {
                payload: vec![number as u8; RATE as usize / 32].into(),
                random_access: number % GROUP == 0,
                cut_unix_ms: self.town.now.as_micros() / 1_000,
            };
            self.town.input(source, Input::Publish(cut));
            self.town.run_for(SEGMENT);
            let due = (number + 1).saturating_sub(DEADLINE);
            for (id, good) in self.viewers.iter().zip(&mut good) {
                let played = self.town.course.played.entry(*id).or_default();
                *good += u32::from((due / GROUP * GROUP..=due).all(|it| played.contains(&it)));
            }
        }
        self.next += count;
        let upload = (shard_bits(&self.town, source) - before) as f64 / (count * RATE / 4) as f64;
        let shares = good.into_iter().map(|good| f64::from(good) / count as f64);
        let seen = (shares.collect(), upload);
        println!("{seen:.2?}");
        seen
    }
}

fn all_play(shares: &[f64]) -> bool {
    shares.iter().all(|share| *share == 1.0)
}

#[test]
fn the_source_lives_within_its_uplink() {
    for (clusters, size, streams) in [(1, 9, 1.5), (2, 10, 1.7), (3, 8, 2.8)] {
        let mut show = Show::new(clusters, size);
        show.measure_source(Some((streams * RATE as f64) as u64));
        show.run(2);
        let (shares, upload) = show.run(8);
        assert!(all_play(&shares) && upload < streams);
    }
}

#[test]
fn a_source_whose_uplink_is_slower_than_the_stream_sends_whole_segments() {
    for size in [2, 5, 12] {
        let mut show = Show::new(1, size);
        show.measure_source(Some(RATE / 3 * 2));
        show.run(3);
        let (shares, upload) = show.run(10);
        assert!(shares.iter().all(|share| *share >= 0.4) && upload < 0.75);
        show.measure_source(None);
        let ((_, recovering), (shares, steady)) = (show.run(2), show.run(4));
        assert!(all_play(&shares));
        assert!(recovering < steady * 1.05, "dropped segments were repaired");
    }
}

#[test]
fn a_slow_downlink_gets_whole_segments_and_harms_nobody_else() {
    for (clusters, size) in [(1, 2), (1, 3), (1, 5), (1, 9), (1, 20), (2, 8)] {
        for (percent, least) in [(75, 0.5), (33, 0.1)] {
            let mut show = Show::new(clusters, size);
            let slow = show.viewers[0];
            let line = Downlink::new(RATE * percent / 100);
            show.town.course.downlinks.insert(slow, line);
            show.town
                .peers
                .get_mut(&slow)
                .unwrap()
                .set_line_congested(true);
            assert!(all_play(&show.run(4).0[1..]));
            let (shares, _) = show.run(12);
            assert!(shares[0] >= least && all_play(&shares[1..]));
            assert!(reception(&show.town, slow).is_downlink_short);

            show.town
                .course
                .downlinks
                .insert(slow, Downlink::new(RATE * 2));
            show.run(2);
            assert!(all_play(&show.run(5).0));
        }
    }
}

#[test]
fn a_member_that_was_refused_plays_again_once_it_can_relay() {
    for size in [4, 7] {
        let mut show = Show::new(1, size);
        show.measure_source(Some(RATE * 5 / 2));
        let weak = show.viewers[0];
        let others = show.viewers[1..].iter().copied();
        show.town
            .course
            .withheld
            .extend(others.map(|other| (weak, other)));
        show.run(4);
        show.town.course.withheld.clear();
        // A refused child is tried again after 5 s.
        show.run(3);
        assert!(all_play(&show.run(4).0));
    }
}

#[test]
fn a_small_cluster_keeps_a_member_through_an_outage_but_not_for_ever() {
    let mut show = Show::new(1, 5);
    let (weak, source) = (show.viewers[0], show.town.source());
    let others = show.viewers[1..].iter().map(|other| (weak, *other));
    show.town.course.withheld.extend(others);
    show.run(10);
    assert_eq!(show.town.put_out(source), []);
    show.run(10);
    assert!(show.town.put_out(source).iter().any(|(id, _)| *id == weak));
}

#[test]
fn a_small_cluster_serves_a_member_whose_shards_are_late() {
    for size in [4, 5] {
        let mut show = Show::new(1, size);
        show.measure_source(Some(RATE * 2));
        let late = show.viewers[0];
        show.town.course.late.insert(late, SEGMENT * 5);
        show.run(3);
        assert!(all_play(&show.run(8).0));
    }
}

#[test]
fn a_source_keeps_room_for_repairs_after_its_only_two_relays_were_late() {
    let mut show = Show::new(1, 4);
    show.measure_source(Some(RATE * 2));
    let weak = show.town.peers.get_mut(&show.viewers[2]).unwrap();
    weak.measure_uplink(Some(RATE / 2));
    show.run(2);
    let late = show.viewers[..2].iter().map(|id| (*id, SEGMENT * 3));
    show.town.course.late.extend(late);
    show.run(2);
    show.town.course.late.clear();
    show.run(4);
    let (shares, upload) = show.run(4);
    assert!(all_play(&shares) && upload < 1.75);
}

#[test]
fn a_newcomer_whose_shards_come_later_than_their_probes_is_no_free_rider() {
    let mut show = Show::new(1, 1);
    let (newcomer, source) = (show.town.stranger(0), show.town.source());
    let line = Downlink::new(RATE * 100).delayed(SEGMENT * 2);
    show.town.course.downlinks.insert(newcomer, line);
    show.town.input(newcomer, Input::Contact(source));
    show.town.input(newcomer, Input::Subscribe(0));
    show.run(1);
    assert!(shard_bits(&show.town, newcomer) > 0, "it answers no probe");
    assert_eq!(supply(&show.town, newcomer), 16);
}
