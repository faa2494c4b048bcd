//! Puts encoded frames among the packets of the stream that are kept, in the order of their times. No packet waits for a frame.

use hamlet_media::{
    encoding::{Frame, Source},
    ts::{
        muxer::Muxer,
        packet::{Packet, SECOND},
    },
};
use std::collections::BTreeMap;

/// An item has the time of its frame, and says whether it is video and whether a keyframe begins with it.
struct Item {
    time: i64,
    is_video: bool,
    is_keyframe: bool,
    content: Content,
}

enum Content {
    Kept(Box<Packet>),
    Encoded(Frame),
}

pub(super) struct Splicer {
    queue: Vec<Item>,
    /// The time of the last frame that was kept of each track.
    times: BTreeMap<u16, i64>,
    /// Whether any frame has been encoded anew. Until then the stream's segments leave as they are.
    is_touched: bool,
    muxer: Muxer,
}

impl Default for Splicer {
    fn default() -> Splicer {
        Splicer {
            queue: Vec::new(),
            times: BTreeMap::new(),
            is_touched: false,
            muxer: Muxer::new(SECOND / 5, SECOND / 2),
        }
    }
}

impl Splicer {
    /// Keeps a packet, in which a frame may begin.
    pub fn keep(&mut self, packet: Packet, begins: Option<Frame>, is_video: bool) {
        if let Some(frame) = &begins {
            let time = self.times.entry(frame.pid).or_insert(frame.dts);
            *time = frame.dts.max(*time);
        }
        let before = self.queue.last().map_or(0, |it| it.time);
        self.queue.push(Item {
            time: self.times.get(&packet.pid()).copied().unwrap_or(before),
            is_video: is_video && packet.counts(),
            is_keyframe: begins.is_some_and(|it| it.is_keyframe),
            content: Content::Kept(packet.into()),
        });
    }

    /// A packet is left out.
    pub fn skip(&mut self) {
        self.is_touched = true;
    }

    pub fn add(&mut self, frame: Frame, is_video: bool) {
        self.is_touched = true;
        self.queue.push(Item {
            time: frame.dts,
            is_video,
            is_keyframe: frame.is_keyframe,
            content: Content::Encoded(frame),
        });
    }

    /// The next payload, and whether a decoder can start with it; `None` if it is the stream's own.
    pub fn cut(&mut self, source: &Source) -> Option<(Vec<u8>, bool)> {
        self.muxer.adopt(source.tables());
        if !self.is_touched {
            for item in self.queue.drain(..) {
                if let Content::Kept(packet) = item.content {
                    self.muxer.pass(*packet);
                }
            }
            self.muxer.take();
            return None;
        }
        self.queue.sort_by_key(|it| it.time);
        let first = self.queue.iter().position(|it| it.is_video);
        let random_access = first.is_some_and(|it| self.queue[it].is_keyframe);
        // A later keyframe begins the next segment, so that players can start there.
        let last = self
            .queue
            .iter()
            .rposition(|it| it.is_keyframe)
            .filter(|it| Some(*it) > first);
        if let Some(first) = first.filter(|_| random_access) {
            self.queue[..=first].rotate_right(1);
        }
        // Audio does not wait for that.
        let mut place = 0..;
        let goes = |it: &mut Item| place.next() < last.or(Some(usize::MAX)) || !it.is_video;
        for item in self.queue.extract_if(.., goes) {
            match item.content {
                Content::Encoded(it) => self.muxer.write(
                    it.pid,
                    it.timestamps(source.offset()),
                    it.is_keyframe,
                    &it.payload,
                ),
                Content::Kept(packet) if source.tables().contains(packet.pid()) => {}
                Content::Kept(packet) => {
                    if let Some(at) = packet
                        .timestamps()
                        .filter(|_| self.times.contains_key(&packet.pid()))
                    {
                        self.muxer
                            .begin_frame(packet.pid(), at.dts, item.is_keyframe);
                    }
                    self.muxer.pass(*packet);
                }
            }
        }
        Some((self.muxer.take(), random_access))
    }
}
