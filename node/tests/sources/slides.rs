//! Files with few frames keep their pace, and exports have their audio from its beginning.

use super::{encoder::X264, film::Film};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use hamlet_media::{
    export::Mp4File,
    ts::{
        fixtures,
        packet::{Packet, Timestamps},
        program::Program,
    },
};
use hamlet_overlay::{io::Segment, network::genesis::Parameters};
use hamlet_video::ingest::{
    self, Format, Input,
    ffmpeg::Ffmpeg,
    ladder::Ladder,
    source::{Conversion, Opening},
    transcoder::Transcoder,
};
use tokio::{sync::mpsc, time};

const TONE: &str = "-f lavfi -i sine";

/// An MP4 file of 15 s with this frame rate.
fn film(rate: f64, audio: &str, codecs: &str) -> Film {
    let words = format!("-f lavfi -i testsrc2=s=320x180:r={rate} {audio} -t 15 {codecs} -f mp4");
    Film::made(&Vec::from_iter(words.split_whitespace()).join(" "))
}

fn transcoder() -> Transcoder {
    Transcoder::new(Ffmpeg::new("ffmpeg"), None, Default::default())
}

async fn opened(film: &Film, conversion: Conversion) -> Input {
    let opening = Opening {
        transcoder: transcoder(),
        conversion,
        repeat: false,
    };
    opening.open(&film.0).await.unwrap().0
}

/// Publishes a file in virtual time. Returns the seconds at which its segments were cut, and the export of its recording.
async fn published(input: Input) -> (Vec<f64>, Film) {
    let pieces: Vec<Bytes> = input.try_collect().await.unwrap();
    time::pause();
    let allowed = "8Mbit".parse().unwrap();
    let options = ingest::Options::new(Format::Ts, None, &Parameters::for_init(), allowed);
    let ((sender, mut cuts), begun) = (mpsc::channel(1), time::Instant::now());
    let input = stream::iter(pieces).map(Ok).boxed();
    tokio::spawn(ingest::run(input, options, sender));
    let (mut file, mut bytes, mut times) = (Mp4File::new(String::new(), 0), vec![], vec![]);
    while let Some(cut) = cuts.recv().await {
        if times.is_empty() && !cut.random_access {
            continue;
        }
        times.push(begun.elapsed().as_secs_f64());
        let segment = Segment {
            stream: 0,
            number: 0,
            payload: vec![cut.payload],
            random_access: cut.random_access,
            discontinuity: false,
            cut_unix_ms: 0,
        };
        bytes.extend(file.push(&segment).unwrap());
    }
    time::resume();
    let (head, tail) = file.finish().unwrap();
    bytes[..head.len()].copy_from_slice(&head);
    (times, Film::of(&[bytes, tail].concat()))
}

fn assert_is_steady(cuts: &[f64]) {
    let is_steady = cuts.array_windows().all(|[a, b]| b - a < 2.2);
    let is_paced = (14.5..15.5).contains(cuts.last().unwrap());
    assert!(cuts[0] < 2.2 && is_steady && is_paced, "{cuts:?}");
}

fn assert_has_all_audio(export: &Film) {
    let lasts = export.frames("a", "nb_samples").iter().sum::<f64>() / 44_100.0;
    let late = export.frames("a", "pts_time")[0] - export.frames("v", "pts_time")[0];
    assert!(lasts > 14.97 && late < 0.03, "{lasts} s, {late} s late");
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn slides_keep_their_pace_their_times_and_their_audio() {
    for (rate, frames) in [(1.0 / 15.0, 1), (0.2, 3), (0.6, 9), (1.0, 15)] {
        let film = film(rate, TONE, X264);
        let (cuts, export) = published(opened(&film, Conversion::ForBrowsers).await).await;
        assert_is_steady(&cuts);
        assert_has_all_audio(&export);
        let times = export.frames("v", "pts_time");
        let mut due = (0..).map(|it| f64::from(it) / rate);
        let is_on_time = times
            .iter()
            .all(|it| (it - due.next().unwrap()).abs() < 0.03);
        assert!(times.len() == frames && is_on_time, "{times:?}");
    }
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn slides_without_audio_are_each_sent_at_their_time() {
    let film = film(0.2, "", X264);
    let (cuts, export) = published(opened(&film, Conversion::ForTransport).await).await;
    let seconds: Vec<_> = cuts.iter().map(|it| it.round()).collect();
    assert_eq!(seconds, [0.0, 5.0, 10.0]);
    assert_eq!(export.frames("v", "pts_time"), seconds);
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn converted_slides_are_steady_and_keep_their_audio() {
    for (audio, codecs, conversion) in [
        (TONE, X264, Conversion::Always),
        (TONE, "-c:v libx264 -bf 2", Conversion::ForBrowsers),
        ("", X264, Conversion::ForBrowsers),
    ] {
        let film = film(0.2, audio, codecs);
        let (cuts, export) = published(opened(&film, conversion).await).await;
        assert_is_steady(&cuts);
        assert_eq!(export.frames("v", "width").len(), 15 * 30);
        if !audio.is_empty() {
            assert_has_all_audio(&export);
        }
    }
}

#[tokio::test]
#[ignore = "needs ffmpeg"]
async fn qualities_have_the_beginning_of_the_audio() {
    let ladder: Ladder = "180p,144p".parse().unwrap();
    let transcoder = ladder.transcoder(transcoder(), None).await.unwrap();
    let film = film(30.0, TONE, X264);
    let input = opened(&film, Conversion::ForTransport).await;
    assert_has_all_audio(&published(transcoder.encode(input, Format::Ts)).await.1);
}

#[test]
fn audio_moves_the_clock_between_slides() {
    let mut program = Program::default();
    program.observe(&fixtures::pat(0));
    program.observe(&fixtures::pmt(0));
    let mut elapsed_ms = |pid: u16, ms: u64| {
        let (pts, dts) = (ms * 90, ms * 90);
        let pcr = (pid == fixtures::VIDEO_PID).then_some(dts * 300);
        let mut bytes = *fixtures::video(0, pcr, Timestamps { pts, dts }, false).bytes();
        bytes[2] = pid as u8;
        program.observe(&Packet::new(bytes).unwrap());
        program.elapsed().as_millis() as u64
    };
    for slide in [0, 30_000, 60_000] {
        assert_eq!(elapsed_ms(fixtures::VIDEO_PID, slide), slide);
        for ms in (slide + 500..slide + 30_000).step_by(500) {
            assert_eq!(elapsed_ms(fixtures::AUDIO_PID, ms), ms - 100);
        }
    }
    // Neither audio with another clock counts, nor a stream that is not the program's.
    assert_eq!(elapsed_ms(fixtures::AUDIO_PID, 95_000), 89_400);
    assert_eq!(elapsed_ms(0x102, 90_000), 89_400);
    // Time that the audio has brought counts once, and a slide without audio takes its time too.
    assert_eq!(elapsed_ms(fixtures::VIDEO_PID, 89_000), 89_400);
    assert_eq!(elapsed_ms(fixtures::VIDEO_PID, 94_000), 94_000);
}
