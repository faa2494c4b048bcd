//! Segments in, fragments out.

use super::{
    Audio, Fragment, Init, Video, aac,
    boxes::{self, Reference, Sample},
    timeline::{APART_MAX, JITTER, Timeline},
    tracks::{DURATION_MAX, SoundTrack, VideoTrack},
    units::Unit,
};
use crate::ts::{
    packet::{PTS_HZ, Packet, difference, packets},
    program::{Elementary, Tables},
};
use hamlet_overlay::io::Segment;
use mpeg2ts_reader::StreamType;
use std::sync::Arc;
use tracing::debug;

/// How long the first frame of sound is waited for, in 90 kHz ticks of the video; then that goes on alone.
const SOUND_WAIT: i64 = 3 * PTS_HZ as i64;
/// The most that waits for its [`Init`], in bytes.
const WAITING_BYTES_MAX: usize = 16 << 20;
/// The most frames of audio that wait for a picture: five seconds at 96 kHz.
const EARLY_FRAMES_MAX: usize = 470;

/// Makes fragments of a stream's segments.
#[derive(Debug, Default)]
pub struct Remuxer {
    tables: Tables,
    video: Option<VideoTrack>,
    sound: Option<SoundTrack>,
    unsupported: Vec<String>,
    timeline: Timeline,
    init: Option<Arc<Init>>,
    reference: Option<Reference>,
    number: u64,
    is_for_file: bool,
    /// The place of its audio among the tracks with AAC.
    audio_place: usize,
    /// Whether parts of the video were missing within the last segment, or between it and the one before.
    pub broken: bool,
}

impl Remuxer {
    /// The head that goes before the next fragment, once it is known.
    pub fn init(&self) -> Option<&Arc<Init>> {
        self.init.as_ref()
    }

    /// The names of streams that cannot be played in a browser, and whether nothing is left without them.
    pub fn unsupported(&self) -> (&[String], bool) {
        let nothing = self.video.is_none() && self.sound.is_none();
        (&self.unsupported, nothing && !self.unsupported.is_empty())
    }

    /// Whether there is video, but browsers can begin with none of its frames.
    pub fn lacks_starts(&self) -> bool {
        let video = self.video.as_ref();
        video.is_some_and(|track| track.pictures.starts.are_missing())
    }

    /// Frames per second, as they have come of late.
    pub fn fps(&self) -> Option<f64> {
        let track = self.video.as_ref()?;
        let config = track.config.as_ref()?;
        Some(match config.frames_per_1000_s {
            Some(frames) => f64::from(frames) / 1000.0,
            None => PTS_HZ as f64 / track.duration as f64,
        })
    }

    /// Takes the stream's next segment, `gap` saying that something is missing before it; the fragments that
    /// it completes.
    pub fn push(&mut self, segment: &Segment, gap: bool) -> Vec<Fragment> {
        let mut fragments = Vec::new();
        self.broken = false;
        if gap {
            self.skip();
        }
        for packet in packets(&segment.payload.concat()) {
            self.packet(&packet, &mut fragments);
        }
        self.refer(segment.cut_unix_ms);
        self.cut(&mut fragments);
        fragments
    }

    /// One for a file: it also keeps the last frame before a break, which a live player would get too late, and it
    /// repeats no frame while the video pauses.
    pub(crate) fn for_file() -> Remuxer {
        Remuxer {
            is_for_file: true,
            ..Remuxer::default()
        }
    }

    /// Another one for a file, which goes on from here on the same clock with the audio at this place.
    pub(crate) fn sibling(&self, audio_place: usize) -> Remuxer {
        Remuxer {
            tables: self.tables.clone(),
            timeline: self.timeline.clone(),
            audio_place,
            ..Remuxer::for_file()
        }
    }

    /// How many tracks with AAC the stream has.
    pub(crate) fn audio_tracks(&self) -> usize {
        let streams = self.tables.streams().iter();
        streams
            .filter(|it| it.stream_type == StreamType::ADTS)
            .count()
    }

    /// Completes the last frame, which otherwise waits for the next one.
    pub(crate) fn flush(&mut self) -> Vec<Fragment> {
        let mut fragments = Vec::new();
        if let Some(unit) = self.video.as_mut().and_then(|it| it.assembler.flush()) {
            self.picture(&unit, &mut fragments);
        }
        self.cut(&mut fragments);
        fragments
    }

    /// Drops all video and audio that it still holds, so that no later fragment has any of it.
    pub fn forget(&mut self) {
        self.skip();
        self.drop_waiting();
    }

    /// Goes on after a hole.
    fn skip(&mut self) {
        if let Some(track) = &mut self.video {
            track.assembler.discard();
            track.wants_sync = true;
        }
        if let Some(track) = &mut self.sound {
            track.frames.discard();
            track.early.clear();
        }
    }

    fn packet(&mut self, packet: &Packet, fragments: &mut Vec<Fragment>) {
        self.tables.observe(packet);
        if self.tables.contains(packet.pid()) {
            self.select(fragments);
        } else if self
            .video
            .as_ref()
            .is_some_and(|track| track.pid == packet.pid())
        {
            self.video_packet(packet, fragments);
        } else if self
            .sound
            .as_ref()
            .is_some_and(|track| track.pid == packet.pid())
        {
            self.sound_packet(packet, fragments);
        }
    }

    /// Chooses the streams that are played, once the tables change.
    fn select(&mut self, fragments: &mut Vec<Fragment>) {
        let streams = self.tables.streams();
        let video = streams.iter().find(|stream| stream.is_any_video());
        let played = video
            .filter(|stream| stream.stream_type == StreamType::H264)
            .map(|stream| stream.pid);
        let unseen = video.filter(|_| played.is_none());
        let sounds = || streams.iter().filter(|stream| stream.is_sound());
        let mut heard = sounds().filter(|stream| stream.stream_type == StreamType::ADTS);
        let heard = heard.nth(self.audio_place);
        let unheard = sounds().next().filter(|_| heard.is_none());
        // Nobody wants to hear what he cannot see.
        let heard = heard.filter(|_| unseen.is_none()).map(|stream| stream.pid);
        let other = [unseen, unheard];
        let mut unsupported: Vec<String> =
            other.into_iter().flatten().map(Elementary::name).collect();
        if played.is_none() && heard.is_none() && unsupported.is_empty() {
            unsupported.extend(streams.first().map(Elementary::name));
        }
        let same = self.video.as_ref().map(|track| track.pid) == played
            && self.sound.as_ref().map(|track| track.pid) == heard;
        if same && self.unsupported == unsupported {
            return;
        }
        if self.is_for_file {
            fragments.extend(self.flush());
        }
        self.cut(fragments);
        self.unsupported = unsupported;
        self.video = played.map(VideoTrack::new);
        self.sound = heard.map(SoundTrack::new);
        self.init = None;
    }

    fn video_packet(&mut self, packet: &Packet, fragments: &mut Vec<Fragment>) {
        if self.is_for_file
            && self
                .video
                .as_ref()
                .is_some_and(|it| it.assembler.breaks_at(packet))
        {
            fragments.extend(self.flush());
        }
        let Some(track) = &mut self.video else {
            return;
        };
        let unit = track.assembler.push(packet);
        if std::mem::take(&mut track.assembler.broken) {
            // Decoders fail on pictures that refer to a missing one.
            track.wants_sync = true;
            self.broken = true;
        }
        if let Some(unit) = unit {
            self.picture(&unit, fragments);
        }
    }

    fn picture(&mut self, unit: &Unit, fragments: &mut Vec<Fragment>) {
        let Some(track) = &mut self.video else {
            return;
        };
        let early = self.sound.as_mut().map(|it| std::mem::take(&mut it.early));
        if let Some(time) = self.timeline.follow(unit.at.dts) {
            track.resume_at(time);
        }
        let Some((picture, duration)) = track.take(unit) else {
            return;
        };
        if picture.sync {
            // Before it, so that a fragment begins where a decoder can start.
            self.cut(fragments);
            self.renew(fragments);
        }
        let Some(track) = &mut self.video else {
            return;
        };
        let behind = if track.is_paused() { APART_MAX } else { JITTER };
        let time = self.timeline.lead(unit.at.dts, duration, behind);
        track.add(time, duration, picture);
        if let Some(sound) = &mut self.sound {
            sound.silence += track.duration;
        }
        for frame in early.into_iter().flatten() {
            self.sound_frame(frame, fragments);
        }
        if let Some(sound) = &mut self.sound {
            sound.keep_up(time);
        }
        if self.init.is_none() {
            self.renew(fragments);
        }
    }

    fn sound_packet(&mut self, packet: &Packet, fragments: &mut Vec<Fragment>) {
        let Some(track) = &mut self.sound else { return };
        for frame in track.frames.push(packet) {
            self.notice_pause(frame.at, fragments);
            if self.video.as_ref().is_none_or(VideoTrack::is_paused) {
                self.timeline.lead(frame.at, 0, JITTER);
            }
            self.sound_frame(frame, fragments);
        }
    }

    fn sound_frame(&mut self, frame: aac::Frame, fragments: &mut Vec<Fragment>) {
        let Some(time) = self.timeline.follow(frame.at) else {
            return self.keep_for_picture(frame);
        };
        if let Some(track) = &mut self.video {
            let coming = track.assembler.coming_at();
            track.keep_up(time, coming.and_then(|at| self.timeline.follow(at.dts)));
        }
        let Some(track) = &mut self.sound else { return };
        if track.config != Some(frame.config) {
            track.config = Some(frame.config);
            track.end = None;
            if self.init.is_some() {
                self.cut(fragments);
            }
            self.renew(fragments);
        }
        if let Some(track) = &mut self.sound {
            track.add(time, frame);
        }
    }

    /// Keeps audio that has the clock of the picture that is coming in. That is whole only when the next begins, seconds later for slides.
    fn keep_for_picture(&mut self, frame: aac::Frame) {
        let coming = self.video.as_ref().and_then(|it| it.assembler.coming_at());
        if let Some((coming, track)) = coming.zip(self.sound.as_mut())
            && difference(frame.at, coming.dts).abs() <= APART_MAX
            && track.early.len() < EARLY_FRAMES_MAX
        {
            track.early.push(frame);
        }
    }

    /// Lets the audio lead if the video is far behind a frame of it. The last video frame then waits for no other.
    fn notice_pause(&mut self, audio_at: u64, fragments: &mut Vec<Fragment>) {
        let Some(track) = &mut self.video else {
            return;
        };
        let Some(coming) = track.assembler.coming_at() else {
            let newest = self.timeline.now().zip(self.timeline.follow(audio_at));
            if newest.is_some_and(|(video, audio)| audio - video > DURATION_MAX) {
                track.pause(!self.is_for_file);
            }
            return;
        };
        let unit = match difference(audio_at, coming.dts) {
            // The audio has another clock.
            ahead if ahead > APART_MAX => None,
            ahead if ahead > DURATION_MAX => track.assembler.finish(),
            ahead if ahead > track.hold && !self.is_for_file && track.can_repeat() => {
                track.assembler.flush()
            }
            _ => None,
        };
        if let Some(unit) = unit {
            self.picture(&unit, fragments);
            if let Some(track) = &mut self.video {
                track.pause(!self.is_for_file);
            }
        }
    }

    /// Notes when the newest of the leading track came in at its source.
    fn refer(&mut self, unix_ms: u64) {
        let media_time = match (&self.video, &self.sound) {
            (Some(track), _) if track.is_paused() => self.timeline.now(),
            (Some(track), _) => track
                .assembler
                .coming_at()
                .and_then(|at| self.timeline.follow(at.dts)),
            (None, Some(track)) => track.end,
            (None, None) => None,
        };
        self.reference = media_time.and_then(|time| {
            Some(Reference {
                unix_ms,
                media_time: u64::try_from(time).ok()?,
            })
        });
    }

    /// Makes a fragment of what is ready, if it is known what a player needs before it.
    fn cut(&mut self, fragments: &mut Vec<Fragment>) {
        let waiting = |samples: &[Sample]| samples.iter().map(|s| s.payload.len()).sum::<usize>();
        let video = self.video.as_mut().map(|track| &mut track.ready);
        let sound = self.sound.as_mut().map(|track| &mut track.ready);
        let Some(init) = &self.init else {
            let bytes = video.as_ref().map_or(0, |ready| waiting(ready))
                + sound.as_ref().map_or(0, |ready| waiting(ready));
            if bytes > WAITING_BYTES_MAX {
                self.drop_waiting();
            }
            return;
        };
        let video = video.map(std::mem::take).unwrap_or_default();
        let mut sound = sound.map(std::mem::take).unwrap_or_default();
        if init.audio.is_none() {
            sound.clear();
        }
        if video.is_empty() && sound.is_empty() {
            return;
        }
        let random_access = match init.video {
            Some(_) => video.first().is_some_and(|first| first.sync),
            None => true,
        };
        // Players count modulo 2^32 if at all.
        let sequence = self.number as u32;
        match boxes::fragment(sequence, self.reference, &video, &sound) {
            Ok(bytes) => {
                fragments.push(Fragment {
                    number: self.number,
                    init: init.clone(),
                    bytes,
                    random_access,
                });
                self.number += 1;
            }
            Err(error) => debug!("a fragment is left out: {error}"),
        }
    }

    fn drop_waiting(&mut self) {
        if let Some(track) = &mut self.video {
            track.ready.clear();
            track.wants_sync = true;
        }
        if let Some(track) = &mut self.sound {
            track.ready.clear();
        }
    }

    /// Says anew what a player needs, if that has changed.
    fn renew(&mut self, fragments: &mut Vec<Fragment>) {
        let video = self.video.as_ref().map(|track| track.config.as_ref());
        let Some(video) = video.map_or(Some(None), |config| config.map(Some)) else {
            return;
        };
        let audio = match self.audio_config() {
            Ok(audio) => audio,
            Err(Undecided) => return,
        };
        if video.is_none() && audio.is_none() {
            return;
        }
        let Ok(bytes) = boxes::init(video, audio.as_ref()) else {
            return;
        };
        if self.init.as_ref().is_some_and(|init| init.bytes == bytes) {
            return;
        }
        let init = Init {
            codecs: boxes::codecs(video, audio.as_ref()),
            video: video.map(|config| Video {
                width: config.width,
                height: config.height,
            }),
            audio: audio.map(|config| Audio {
                sample_rate: config.sample_rate,
                channels: config.channels,
            }),
            bytes,
        };
        let before = self.init.replace(Arc::new(init));
        if before.is_none() {
            // Writes the samples that waited for it.
            self.cut(fragments);
        }
    }

    /// The decoder configuration of the sound; `None` if there is no sound.
    fn audio_config(&self) -> Result<Option<aac::Config>, Undecided> {
        let Some(sound) = &self.sound else {
            return Ok(None);
        };
        match sound.config {
            None if sound.silence <= SOUND_WAIT => Err(Undecided),
            config => Ok(config),
        }
    }
}

/// The first frame of sound may still come.
struct Undecided;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ts::packet::PACKET_BYTES;
    use crate::{
        CLIP,
        ts::{
            fixtures,
            program::Clock,
            segmenter::{Limits, Segmenter},
        },
    };
    use mp4_atom::{Any, Codec, DecodeMaybe, Moov, Traf};
    use proptest::prelude::*;
    use std::{
        io::Write,
        process::{Command, Stdio},
        time::Duration,
    };

    /// A transport stream as segments of a quarter second.
    fn segments(bytes: &[u8]) -> Vec<Segment> {
        let limits = Limits::new(Duration::from_millis(250), 4, 1 << 20);
        let (mut segmenter, mut tables, mut clock) =
            (Segmenter::new(limits), Tables::default(), Clock::default());
        let mut pieces = Vec::new();
        for bytes in bytes.as_chunks::<PACKET_BYTES>().0 {
            let packet = Packet::new(*bytes).unwrap();
            tables.observe(&packet);
            if let Some(pcr) = packet.pcr() {
                clock.observe(pcr, false);
            }
            pieces.extend(segmenter.push(packet, clock.elapsed(), &tables));
        }
        pieces.extend(segmenter.cut(clock.elapsed()));
        (0..)
            .zip(pieces)
            .map(|(number, piece)| Segment {
                stream: 0,
                number,
                payload: vec![piece.payload],
                random_access: piece.random_access,
                discontinuity: false,
                cut_unix_ms: 1_700_000_000_000 + number * 250,
            })
            .collect()
    }

    fn boxes(mut bytes: &[u8]) -> Vec<Any> {
        std::iter::from_fn(|| Any::decode_maybe(&mut bytes).unwrap()).collect()
    }

    /// The runs of samples of a track: when each begins, how long it lasts, how many samples it has.
    fn runs(fragments: &[Fragment], track: u32) -> Vec<(u64, u64, usize)> {
        let trafs = fragments.iter().flat_map(|fragment| boxes(&fragment.bytes));
        let trafs = trafs.flat_map(|found| match found {
            Any::Moof(moof) => moof.traf,
            _ => Vec::new(),
        });
        let run = |traf: Traf| {
            let samples: Vec<_> = traf
                .trun
                .iter()
                .flat_map(|run| run.samples.iter())
                .collect();
            let durations = samples.iter().filter_map(|sample| sample.duration);
            let begin = traf.tfdt.unwrap().base_media_decode_time;
            (begin, durations.map(u64::from).sum(), samples.len())
        };
        trafs
            .filter(|traf| traf.tfhd.track_id == track)
            .map(run)
            .collect()
    }

    #[test]
    fn a_frame_that_it_has_forgotten_is_in_no_later_fragment() {
        let segments = segments(CLIP);
        let second = segments.iter().rposition(|it| it.random_access).unwrap();
        let frames = |forgets| {
            let mut remuxer = Remuxer::default();
            segments[..second]
                .iter()
                .for_each(|it| drop(remuxer.push(it, false)));
            if forgets {
                remuxer.forget();
            }
            let runs = runs(&remuxer.push(&segments[second], false), 1);
            runs.iter().map(|it| it.2).sum::<usize>()
        };
        assert_eq!(frames(true) + 1, frames(false));
    }

    fn unbroken(runs: &[(u64, u64, usize)]) -> bool {
        runs.windows(2).all(|two| two[0].0 + two[0].1 == two[1].0)
    }

    #[test]
    #[ignore = "needs ffmpeg"]
    fn repeated_frames_decode_to_the_last_one_and_change_no_other() {
        let ffmpeg = |words: &str, input: Vec<u8>| {
            let mut command = Command::new("ffmpeg");
            command.args(["-v", "error"]).args(words.split(' '));
            let pipes = command
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .stderr(Stdio::piped());
            let mut child = pipes.spawn().expect("ffmpeg is installed");
            let mut stdin = child.stdin.take().unwrap();
            std::thread::spawn(move || stdin.write_all(&input));
            let output = child.wait_with_output().unwrap();
            assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{words}");
            output.stdout
        };
        let hashes = |stream: Vec<u8>| -> Vec<String> {
            let words = "-err_detect explode -i - -an -fps_mode passthrough -enc_time_base -1 -f framemd5 -";
            let lines = String::from_utf8(ffmpeg(words, stream)).unwrap();
            let frames = lines.lines().filter(|it| !it.starts_with('#'));
            frames
                .map(|it| it.rsplit(' ').next().unwrap().to_owned())
                .collect()
        };
        for (size, options) in [
            ("16x16", "-tune zerolatency"),
            ("320x180", "-tune zerolatency -profile:v baseline"),
            ("1280x720", "-tune zerolatency -preset veryfast"),
            ("176x144", "-bf 3 -preset medium"),
        ] {
            let video = format!("testsrc2=s={size}:r=25,select='not(between(t,1.3,4))'");
            let words = format!(
                "-f lavfi -i sine -f lavfi -i {video} -fps_mode passthrough -t 5 -c:v libx264 -pix_fmt yuv420p {options} -c:a aac -f mpegts -"
            );
            let sent = ffmpeg(&words, Vec::new());
            let fragments = remux(&mut Remuxer::default(), &segments(&sent));
            let parts = std::iter::once(&fragments[0].init.bytes)
                .chain(fragments.iter().map(|it| &it.bytes));
            let (mut sent, mut played) = (
                hashes(sent),
                hashes(parts.flat_map(|it| it.to_vec()).collect()),
            );
            assert!(
                played.len() > sent.len() + 50,
                "{options}: {} frames",
                played.len()
            );
            sent.dedup();
            played.dedup();
            // The last frame waits for the next one, and B-frames that span the pause may change places.
            let whole = &sent[..sent.len() - 4];
            assert!(
                whole.iter().all(|it| played.contains(it))
                    && played.iter().all(|it| sent.contains(it)),
                "{options}"
            );
            // The pause follows frame 33, and a group has up to three B-frames.
            let spanning = if options.contains("-bf") {
                &sent[30..37]
            } else {
                &[]
            };
            let others = |frames: &[String]| -> Vec<String> {
                frames
                    .iter()
                    .filter(|it| !spanning.contains(it))
                    .cloned()
                    .collect()
            };
            assert!(others(&played).starts_with(&others(whole)), "{options}");
        }
    }

    fn remux(remuxer: &mut Remuxer, segments: &[Segment]) -> Vec<Fragment> {
        let push = |segment| remuxer.push(segment, false);
        segments.iter().flat_map(push).collect()
    }

    #[test]
    fn all_video_and_all_sound_of_the_clip_come_out_without_a_break() {
        let mut remuxer = Remuxer::default();
        let fragments = remux(&mut remuxer, &segments(CLIP));
        let init = remuxer.init().unwrap();
        assert_eq!(init.codecs, "avc1.640032,mp4a.40.2");
        let size = init.video.unwrap();
        assert_eq!((size.width, size.height), (1280, 720));
        assert_eq!(init.audio.unwrap().sample_rate, 48_000);
        assert_eq!(remuxer.fps(), Some(30.0));
        let (video, sound) = (runs(&fragments, 1), runs(&fragments, 2));
        assert!(unbroken(&video) && unbroken(&sound));
        let count = |runs: &[(u64, u64, usize)]| runs.iter().map(|run| run.2).sum::<usize>();
        // The last picture is complete only once another one begins.
        assert_eq!((count(&video), count(&sound)), (239, 375));
        assert_eq!(
            fragments
                .iter()
                .filter(|fragment| fragment.random_access)
                .count(),
            8
        );
        let moov = boxes(&init.bytes)
            .into_iter()
            .find_map(|found| match found {
                Any::Moov(moov) => Some(moov),
                _ => None,
            });
        let codec =
            |moov: &Moov, track: usize| moov.trak[track].mdia.minf.stbl.stsd.codecs[0].clone();
        let moov = moov.unwrap();
        assert!(
            matches!(codec(&moov, 0), Codec::Avc1(_)) && matches!(codec(&moov, 1), Codec::Mp4a(_))
        );
    }

    #[test]
    fn fragments_say_when_their_source_had_them() {
        let fragments = remux(&mut Remuxer::default(), &segments(CLIP));
        let references: Vec<_> = fragments
            .iter()
            .flat_map(|fragment| boxes(&fragment.bytes))
            .filter_map(|found| match found {
                Any::Prft(prft) => Some((prft.ntp_timestamp >> 32, prft.media_time)),
                _ => None,
            })
            .collect();
        assert!(references.len() > 20);
        for two in references.windows(2) {
            // Seconds by the source's clock, and ticks of the video.
            let apart = (two[1].0 - two[0].0) as i64 * 90_000 - (two[1].1 - two[0].1) as i64;
            assert!(apart.abs() <= 100_000, "{references:?}");
        }
    }

    #[test]
    fn after_a_hole_video_waits_for_a_key_frame_and_time_goes_on() {
        let segments = segments(CLIP);
        let mut remuxer = Remuxer::default();
        let before = remux(&mut remuxer, &segments[..10]);
        let starts: Vec<bool> = segments
            .iter()
            .map(|segment| segment.random_access)
            .collect();
        let hole = (12..).find(|&at| !starts[at]).unwrap();
        let mut after = remuxer.push(&segments[hole], true);
        after.extend(remux(&mut remuxer, &segments[hole + 1..]));
        let first = after
            .iter()
            .find(|fragment| !runs(std::slice::from_ref(fragment), 1).is_empty());
        assert!(first.unwrap().random_access);
        let (before, after) = (runs(&before, 1), runs(&after, 1));
        let (end, start) = (before.last().unwrap(), after[0]);
        assert!(start.0 > end.0 + end.1 && start.0 < end.0 + end.1 + 3 * 90_000);
        assert!(unbroken(&before) && unbroken(&after));
    }

    #[test]
    fn a_source_that_begins_again_goes_on_without_a_break() {
        let segments = segments(CLIP);
        let mut remuxer = Remuxer::default();
        let mut fragments = remux(&mut remuxer, &segments);
        let init = remuxer.init().unwrap().clone();
        fragments.extend(remuxer.push(&segments[0], true));
        fragments.extend(remux(&mut remuxer, &segments[1..]));
        assert!(Arc::ptr_eq(remuxer.init().unwrap(), &init));
        let video = runs(&fragments, 1);
        assert!(unbroken(&video), "{video:?}");
        // Only a little sound is lost where the two meet.
        let frames: usize = runs(&fragments, 2).iter().map(|run| run.2).sum();
        assert!(frames > 2 * 375 - 50, "{frames}");
    }

    /// The clip with other types in its table of streams.
    fn relabelled(video: u8, audio: u8) -> Vec<u8> {
        let mut bytes = CLIP.to_vec();
        for packet in bytes.as_chunks_mut::<PACKET_BYTES>().0 {
            let read = Packet::new(*packet).unwrap();
            if read.pid() == fixtures::PMT_PID {
                *packet = *fixtures::pmt_of(read.continuity(), video, audio).bytes();
            }
        }
        bytes
    }

    #[test]
    fn unsupported_codecs_are_named() {
        let mut remuxer = Remuxer::default();
        assert!(remux(&mut remuxer, &segments(&relabelled(0x24, 0x0f))).is_empty());
        assert_eq!(
            remuxer.unsupported(),
            (&["H.265 (HEVC)".to_owned()][..], true)
        );
        let mut remuxer = Remuxer::default();
        let fragments = remux(&mut remuxer, &segments(&relabelled(0x1b, 0x03)));
        assert!(!fragments.is_empty());
        assert_eq!(
            remuxer.unsupported(),
            (&["MPEG audio (MP2 or MP3)".to_owned()][..], false)
        );
        assert_eq!(remuxer.init().unwrap().codecs, "avc1.640032");
    }

    #[test]
    fn video_does_not_wait_for_sound_that_never_comes() {
        let mut bytes = CLIP.to_vec();
        for packet in bytes.as_chunks_mut::<PACKET_BYTES>().0 {
            if Packet::new(*packet).unwrap().pid() == fixtures::AUDIO_PID {
                *packet = *Packet::null().bytes();
            }
        }
        let mut remuxer = Remuxer::default();
        let fragments = remux(&mut remuxer, &segments(&bytes));
        assert_eq!(remuxer.init().unwrap().codecs, "avc1.640032");
        let frames: usize = runs(&fragments, 1).iter().map(|run| run.2).sum();
        assert_eq!(frames, 239);
    }

    #[test]
    fn sound_that_pauses_is_silence_and_stops_no_video() {
        let mut bytes = CLIP.to_vec();
        let packets = bytes.as_chunks_mut::<PACKET_BYTES>().0;
        let pause = packets.len() / 4..packets.len() * 3 / 4;
        for packet in &mut packets[pause] {
            if Packet::new(*packet).unwrap().pid() == fixtures::AUDIO_PID {
                *packet = *Packet::null().bytes();
            }
        }
        let mut remuxer = Remuxer::default();
        let fragments = remux(&mut remuxer, &segments(&bytes));
        assert_eq!(remuxer.init().unwrap().codecs, "avc1.640032,mp4a.40.2");
        let (video, sound) = (runs(&fragments, 1), runs(&fragments, 2));
        assert!(unbroken(&video));
        let frames: usize = sound.iter().map(|run| run.2).sum();
        assert!((370..=380).contains(&frames), "{frames}");
        // A player never has to wait for it.
        for (begin, lasts, _) in video {
            let heard = sound.iter().map(|run| (run.0 + run.1) * 90 / 48);
            let heard = heard.filter(|&until| until <= begin + lasts + 90_000).max();
            assert!(heard.unwrap_or_default() + 100_000 > begin, "{begin}");
        }
    }

    #[test]
    fn audio_goes_on_while_the_video_pauses_and_only_live_players_get_repeated_frames() {
        let (mut bytes, mut frames) = (CLIP.to_vec(), 0);
        let mut continuity = 0_u8;
        for packet in bytes.as_chunks_mut::<PACKET_BYTES>().0 {
            let mut read = Packet::new(*packet).unwrap();
            if read.pid() == fixtures::VIDEO_PID {
                frames += u32::from(read.starts_unit());
                continuity =
                    (continuity + u8::from(read.counts() && !(31..=210).contains(&frames))) & 0x0f;
                read.set_continuity(continuity);
                *packet = *if (31..=210).contains(&frames) {
                    Packet::null()
                } else {
                    read
                }
                .bytes();
            }
        }
        let segments = segments(&bytes);
        let count = |runs: &[(u64, u64, usize)]| runs.iter().map(|run| run.2).sum::<usize>();
        let file = remux(&mut Remuxer::for_file(), &segments);
        assert_eq!((count(&runs(&file, 1)), count(&runs(&file, 2))), (59, 375));
        let live = remux(&mut Remuxer::default(), &segments);
        let (video, audio) = (runs(&live, 1), runs(&live, 2));
        assert!(unbroken(&video) && unbroken(&audio), "{video:?}");
        assert_eq!((count(&video), count(&audio)), (59 + 150, 375));
    }

    proptest! { #![proptest_config(ProptestConfig::with_cases(24))]
        #[test]
        fn damage_breaks_nothing(
            damage in prop::collection::vec((0..CLIP.len(), any::<u8>()), 1..400), from in 0usize..20,
        ) {
            let mut bytes = CLIP.to_vec();
            for (at, with) in damage {
                // Sync bytes stay: what has none is not cut into packets at all.
                if at % PACKET_BYTES != 0 {
                    bytes[at] = with;
                }
            }
            let segments = segments(&bytes);
            let mut remuxer = Remuxer::default();
            for (at, segment) in segments.iter().enumerate().skip(from.min(segments.len())) {
                for fragment in remuxer.push(segment, at % 7 == 0) {
                    prop_assert!(fragment.bytes.len() < 4 * CLIP.len());
                }
            }
        }

        #[test]
        fn any_bytes_can_be_remuxed(
            packets in prop::collection::vec((0usize..4, any::<bool>(), prop::collection::vec(any::<u8>(), 184)), 0..60),
        ) {
            let mut remuxer = Remuxer::default();
            let mut payload = [*fixtures::pat(0).bytes(), *fixtures::pmt(0).bytes()].concat();
            for (counter, (pid, start, body)) in packets.into_iter().enumerate() {
                let pid = [0, fixtures::PMT_PID, fixtures::VIDEO_PID, fixtures::AUDIO_PID][pid];
                payload.extend([0x47, (pid >> 8) as u8 | u8::from(start) << 6, pid as u8, 0x10 | (counter & 15) as u8]);
                payload.extend(body);
            }
            let segment = Segment {
                stream: 0, number: 0, payload: vec![payload.into()], random_access: true, discontinuity: false, cut_unix_ms: u64::MAX,
            };
            remuxer.push(&segment, false);
            remuxer.push(&segment, true);
        }
    }
}
