//! How many shards of each segment a peer gives.
//!
//! A peer gives at most [`MOST_STREAMS`]. A viewer gives 70 % of its upload limit or of the estimate of its uplink. The source gives what its
//! roots leave of 85 %: it is the last resort, and the only parent of some peers behind symmetric NAT. A peer that stops
//! receiving gives nothing, so that its children move at once.
//!
//! A speed test can overstate an uplink, and a source that overloads its own delays the shards of all roots. So the source keeps to
//! 70 % too until it knows its limit, and no estimate grows in the first seconds of a show.

use super::Shared;
use crate::base::{
    bucket::Bucket,
    time::{Duration, Time},
};

/// However fast its uplink is, no peer becomes a server on which many depend.
const MOST_STREAMS: usize = 8;
/// Anybody may ask the source for a whole stream, so among several clusters, where viewers find other parents, it gives only
/// this many besides its roots' shards.
const STREAMS_OF_SOURCE: usize = 2;
/// The percentage of the uplink that shards with their proofs may take, at a viewer and at the source. The transport's headers add a tenth.
const GRANTED_PERCENT: [u64; 2] = [64, 78];
/// What is left for shards in an uplink that is full, in eighths.
const PAYLOAD_EIGHTHS: u64 = 7;
/// With requested shards, it sends up to this percentage of what it may grant.
const SENT_PERCENT: u64 = 150;
/// It keeps room for this many slots: to answer probes, and to notice that the estimate could grow.
const HEADROOM: u64 = 2;
/// Newcomers may request this many segments from the source at once: two seconds, the usual keyframe interval.
const BACKLOG_SEGMENTS: u64 = 8;
/// A transport drops what waits for longer.
const QUEUE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Capacity {
    pub shards: usize,
    /// The rate at which it expects its uplink to send, and when all shards so far will have left then.
    line: u64,
    busy_until: Time,
    backlog: Option<Bucket>,
}

impl Capacity {
    /// Follows the uplink, while this many shards are granted and that many go to roots.
    pub fn update(&mut self, shared: &mut Shared, granted: usize, roots: usize) {
        let (now, k, upload) = (shared.now(), usize::from(shared.k), &shared.context.upload);
        let (slot, roots) = (shared.slot_bits_per_s(), roots as u64);
        let percent =
            GRANTED_PERCENT[usize::from(shared.is_source() && upload.ceiling().is_some())];
        let most = (upload.usable() / 100 * percent).saturating_sub(roots * slot);
        let line = upload.ceiling().map_or(u64::MAX, |it| {
            (it / 8 * PAYLOAD_EIGHTHS).saturating_sub(roots * slot)
        });
        self.line = line
            .min(most.max(slot * HEADROOM) * SENT_PERCENT / 100)
            .max(1);
        let bound = k * most_streams(shared);
        let has_none = !shared.receives && !shared.is_source();
        self.shards = match has_none || shared.is_downlink_short || shared.context.watches {
            true => 0,
            false => ((most / slot) as usize).min(bound),
        };
        if shared.rate.is_under_way(now) && slot * (granted as u64 + HEADROOM) > most {
            shared.context.upload.raise_estimate(now);
        }
    }

    /// Takes a shard from what newcomers may request. They all ask the source first, so it gives them half a segment in a second.
    pub fn take_backlog(&mut self, shared: &Shared) -> bool {
        let k = u64::from(shared.k);
        !shared.is_source()
            || self
                .backlog
                .get_or_insert_with(|| Bucket::new(k.div_ceil(2), BACKLOG_SEGMENTS * k))
                .take(1, shared.now())
    }

    /// How long a shard would wait now.
    pub fn wait(&self, now: Time) -> Duration {
        self.busy_until.since(now)
    }

    /// A shard of this size is sent.
    pub fn spend(&mut self, shared: &Shared, bytes: usize) {
        let now = shared.now();
        let takes = Duration::from_micros(bytes as u64 * 8_000_000 / self.line.max(1));
        self.busy_until = (self.busy_until.max(now) + takes).min(now + shared.stretched(QUEUE));
    }
}

/// The source gives one more for each peer that NAT cuts off.
fn most_streams(shared: &Shared) -> usize {
    let cut_off = shared.context.partners.cut_off.len();
    let has_neighbours = shared.context.view.newest().clusters().nth(1).is_some();
    match (shared.is_source(), has_neighbours) {
        (false, _) => MOST_STREAMS,
        (true, false) => MOST_STREAMS + cut_off,
        (true, true) => STREAMS_OF_SOURCE + cut_off,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        base::digest::Header,
        network::genesis::Parameters,
        stream::test_kit::{member_of_32, viewer},
        test_kit::{genesis, id},
    };

    /// How many streams the source (peer 0) or a viewer grants with this uplink.
    fn streams(peer: usize, peers: usize, estimate: u64, limit: Option<u64>) -> f64 {
        let network = genesis((0..peers).map(id), Parameters::for_init());
        let (mut stream, mut context) = viewer(&network.found().unwrap(), id(peer));
        stream.subscribe(&mut context);
        (context.upload.estimate, context.upload.limit) = (Some(estimate), limit);
        let mut capacity = Capacity::default();
        capacity.update(&mut stream.forest(&mut context).1, 0, 0);
        capacity.shards as f64 / f64::from(stream.state.k)
    }

    #[test]
    fn a_source_grants_more_than_a_viewer_only_once_it_knows_its_rate() {
        let uplink = 8_000_000;
        assert_eq!(streams(0, 4, uplink, None), streams(1, 4, uplink, None));
        assert!(streams(0, 4, uplink, Some(uplink)) > streams(1, 4, uplink, Some(uplink)));
    }

    #[test]
    fn a_fast_source_gives_as_much_as_a_viewer_only_in_a_network_of_one_cluster() {
        let fast = |peers| [0, 1].map(|it| streams(it, peers, 1_000_000_000, None));
        assert_eq!([fast(4), fast(200)], [[8.0, 8.0], [2.0, 8.0]]);
    }

    #[test]
    fn the_estimate_of_a_full_uplink_grows_only_once_a_show_is_under_way() {
        let (mut stream, mut context) = member_of_32();
        for show in [0, 60] {
            context.upload.estimate = Some(8_000_000);
            let estimates = [0, 1, 2].map(|second| {
                context.now = Time::ZERO + Duration::from_secs(show + second);
                let header = Header {
                    stream: 0,
                    segment: show + second,
                    length: 100_000,
                    parity: 0,
                    random_access: false,
                    cut_unix_ms: 0,
                    payload: Default::default(),
                    previous: None,
                };
                stream.state.rate.note_segment(&header, context.now);
                Capacity::default().update(&mut stream.forest(&mut context).1, 100, 0);
                context.upload.usable()
            });
            assert_eq!(estimates, [8_000_000, 8_000_000, 8_500_000]);
        }
    }
}
