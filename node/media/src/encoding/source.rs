//! A stream as encoders see it: its first video and all its audio, on one clock.

use super::{Demuxer, Frame, Shape, video::Video};
use crate::{
    mp4::timeline::{APART_MAX, JITTER, Timeline},
    ts::{
        packet::{Packet, SECOND, difference},
        program::{Elementary, Tables},
    },
};
use std::collections::BTreeMap;

/// With more frames or bytes since a keyframe, an encoder would not catch up in time, and so waits for the next.
const GROUP_FRAMES: usize = 1024;
const GROUP_BYTES: usize = 32 << 20;
/// How much audio an encoder can catch up with, at least.
const AUDIO_GROUP: i64 = SECOND;

/// Takes a stream apart into frames.
#[derive(Default)]
pub struct Source {
    tables: Tables,
    timeline: Timeline,
    /// How far the stream's own clock is ahead of that of the frames.
    offset: i64,
    /// When the newest frame is decoded, and the newest of the video.
    now: i64,
    video_now: Option<i64>,
    demuxer: Demuxer,
    video: Option<Video>,
    /// The frames of each track since the last one with which a decoder can start, and their bytes.
    groups: BTreeMap<u16, (Vec<Frame>, usize)>,
}

impl Source {
    /// Takes a packet. Returns the frames that are complete with it, and the one that begins in it, without a payload.
    pub fn push(&mut self, packet: &Packet) -> (Vec<Frame>, Option<Frame>) {
        let pid = packet.pid();
        self.tables.observe(packet);
        if self.tables.contains(pid) {
            let video = self.tables.streams().iter().find(|it| it.is_any_video());
            if video != self.video.as_ref().map(|it| &it.stream) {
                (self.video, self.video_now) = (video.copied().map(Video::new), None);
                self.groups.clear();
            }
        }
        let Some(stream) = self.tracks().find(|it| it.pid == pid) else {
            return (Vec::new(), None);
        };
        let begins = self.begin(packet, stream.is_any_video());
        let mut frames = Vec::from_iter(self.demuxer.push(packet, begins.clone()));
        let audio = begins
            .as_ref()
            .filter(|it| self.is_paused(it.dts) && stream.is_sound());
        if let Some(audio) = audio {
            let has_ended = |it: &Frame| it.dts + 2 * SECOND < audio.dts;
            frames.extend(self.demuxer.flush(has_ended));
        }
        let mut frames = self.take(frames);
        if let Some((audio, video)) = audio.zip(self.video.as_mut())
            && !self.demuxer.is_coming(video.stream.pid)
        {
            frames.extend(video.keep_up(audio.dts));
        }
        (frames, begins)
    }

    /// The frames that would otherwise wait for the next packet of their track. Once the stream `has_ended`, these are all.
    pub fn flush(&mut self, has_ended: bool) -> Vec<Frame> {
        let frames = self.demuxer.flush(|_| has_ended);
        self.take(frames)
    }

    /// Its tables.
    pub fn tables(&self) -> &Tables {
        &self.tables
    }

    /// Its video, if it has any, and then its audio.
    pub fn tracks(&self) -> impl Iterator<Item = Elementary> {
        let audio = self.tables.streams().iter().filter(|it| it.is_sound());
        self.video.iter().map(|it| it.stream).chain(audio.copied())
    }

    /// The shape of a track. For audio it says nothing.
    pub fn shape(&self, pid: u16) -> Shape {
        self.video_of(pid)
            .map(|it| it.shape.clone())
            .unwrap_or_default()
    }

    /// Whether its video hardly moves, as that of slides.
    pub fn is_still(&self) -> bool {
        self.video.as_ref().is_some_and(|it| it.is_still)
    }

    /// The newest frames of a track, from one with which a decoder can start; none if that was too long ago.
    pub fn group(&self, pid: u16) -> &[Frame] {
        self.groups.get(&pid).map_or(&[], |it| &it.0)
    }

    /// When its newest frame is decoded.
    pub fn now(&self) -> i64 {
        self.now
    }

    /// How far the stream's own clock is ahead of that of the frames.
    pub fn offset(&self) -> i64 {
        self.offset
    }

    /// Gives a frame that was encoded from a track the captions since the time of the frame before it.
    pub fn add_captions(&self, pid: u16, frame: &mut Frame, since: i64) {
        if let Some(video) = self.video_of(pid) {
            video.captions.add_to(frame, since);
        }
    }

    fn video_of(&self, pid: u16) -> Option<&Video> {
        self.video.as_ref().filter(|it| it.stream.pid == pid)
    }

    /// Whether the video is so far behind audio of this time that it has paused.
    fn is_paused(&self, audio: i64) -> bool {
        let video = self.video.as_ref().zip(self.video_now);
        video.is_none_or(|(video, now)| now + video.hold < audio)
    }

    /// The frame that begins in a packet. The video says what the time is, and the audio does while the video pauses.
    fn begin(&mut self, packet: &Packet, is_video: bool) -> Option<Frame> {
        let (at, is_paused) = (packet.timestamps()?, self.is_paused(self.now));
        let step = self.video.as_ref().map_or(SECOND / 25, Video::step);
        let dts = match is_video || is_paused {
            true => (self.timeline).lead(at.dts, step, if is_paused { APART_MAX } else { JITTER }),
            false => self.timeline.follow(at.dts)?,
        };
        (self.now, self.offset) = (self.now.max(dts), at.dts as i64 - dts);
        self.video_now = is_video.then_some(dts).or(self.video_now);
        Some(Frame {
            pid: packet.pid(),
            dts,
            pts: dts + difference(at.pts, at.dts),
            is_keyframe: is_video && (packet.random_access() || self.tables.random_access(packet)),
            payload: Vec::new(),
        })
    }

    fn take(&mut self, frames: Vec<Frame>) -> Vec<Frame> {
        let mut taken = Vec::new();
        for frame in frames {
            let (group, bytes) = self.groups.entry(frame.pid).or_default();
            let video = self.video.as_mut().filter(|it| it.stream.pid == frame.pid);
            let begins = match video {
                Some(_) => frame.is_keyframe,
                None => group
                    .first()
                    .is_none_or(|it| it.dts + AUDIO_GROUP < frame.dts),
            };
            if begins || group.len() == GROUP_FRAMES || *bytes > GROUP_BYTES {
                (*group, *bytes) = Default::default();
            }
            let frames = match video {
                Some(video) => video.take(frame),
                None => vec![frame],
            };
            if begins || !group.is_empty() {
                *bytes += frames[0].payload.len();
                group.push(frames[0].clone());
            }
            taken.extend(frames);
        }
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CLIP, format::Scanner, ts::packet::packets};
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn the_video_of_a_damaged_stream_only_moves_on(
            damage in prop::collection::vec((0..CLIP.len() / 188, 1..40_usize, any::<u8>()), 0..400),
        ) {
            let mut clip = CLIP.to_vec();
            damage.into_iter().for_each(|(packet, place, byte)| clip[188 * packet + place] = byte);
            let mut source = Source::default();
            let frames = packets(&clip).flat_map(|it| source.push(&it).0);
            let times: Vec<i64> = frames.filter(|it| it.pid == 0x100).map(|it| it.dts).collect();
            prop_assert!(times.len() > 100 && times.is_sorted_by(|a, b| a < b));
            prop_assert!(Scanner::default().read(&clip).len() > 100);
        }
    }
}
