//! An archive in a real folder, on a machine whose clocks and free space are set by the test.

use crate::archive::{
    Archive, Position, Retention,
    chunk::Chunk,
    machine::{Machine, Moment},
    report::Report,
};
use hamlet_base::os::clock;
use hamlet_media::ts::{
    fixtures,
    packet::{PTS_WRAP, Timestamps},
};
use hamlet_overlay::base::{
    digest::{Claim, Digest, Header, leaf},
    hash::{Domain, Hash},
    identity::Ed25519Signer,
};
use hamlet_video::show::{Marks, Origin, Source, payload};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    path::Path,
    sync::{Arc, LazyLock, Mutex},
    time::{Duration, Instant},
};

#[derive(Debug)]
struct State {
    now: Moment,
    /// What the archive's chunks may take.
    disk_bytes: u64,
    reports: Vec<Report>,
}

impl Machine for Arc<Mutex<State>> {
    fn now(&self) -> Moment {
        self.lock().unwrap().now
    }

    fn free_bytes(&self, folder: &Path) -> io::Result<u64> {
        let used = chunks(folder).map(|it| it.bytes).sum();
        Ok(self.lock().unwrap().disk_bytes.saturating_sub(used))
    }

    fn report(&self, report: Report) {
        self.lock().unwrap().reports.push(report);
    }
}

fn chunks(folder: &Path) -> impl Iterator<Item = Chunk> {
    fs::read_dir(folder)
        .unwrap()
        .filter_map(|file| Chunk::of(&file.unwrap()))
}

pub fn numbers(archive: &Archive, position: Position) -> Vec<u64> {
    archive
        .read(position)
        .iter()
        .map(|(claim, _)| claim.signed.header.segment)
        .collect()
}

/// The archive checks no signature.
static CLAIM: LazyLock<Claim> = LazyLock::new(|| {
    let header = Header {
        stream: 0,
        segment: 0,
        length: 0,
        parity: 0,
        random_access: true,
        cut_unix_ms: 0,
        payload: Hash([0; 32]),
        previous: None,
    };
    let signer = Ed25519Signer::from_secret(&[1; 32]);
    Digest::sign(
        header,
        [leaf(&[])].into_iter().collect(),
        Hash([1; 32]),
        &signer,
    )
    .claim()
});

pub struct Rig {
    pub archive: Archive,
    /// That of the next start.
    pub retention: Retention,
    /// Whether new shows are offered, as they are at first.
    offers: bool,
    /// The number and the length of the next segment.
    pub next: u64,
    pub segment_ms: u64,
    pub title: String,
    /// Whether segments name their origin, as those of 0.1.0 did not.
    pub has_origin: bool,
    pub has_keyframes: bool,
    /// The timestamp of the next segment's frame, if segments have one.
    pub dts: Option<u64>,
    source: (Source, u32),
    machine: Arc<Mutex<State>>,
    _folder: tempfile::TempDir,
}

impl Rig {
    pub fn new(retention: Retention) -> Rig {
        // Syncing is quicker there.
        let folder = tempfile::tempdir_in("/dev/shm")
            .or_else(|_| tempfile::tempdir())
            .unwrap();
        let now = Moment {
            steady: Instant::now(),
            unix_ms: 1_000_000_000_000,
        };
        let machine = Arc::new(Mutex::new(State {
            now,
            disk_bytes: u64::MAX,
            reports: Vec::new(),
        }));
        let mut rig = Rig {
            archive: Archive::open_on(
                Box::new(machine.clone()),
                folder.path().into(),
                retention.clone(),
            )
            .unwrap(),
            retention,
            offers: false,
            next: 0,
            segment_ms: 250,
            title: String::new(),
            has_origin: true,
            has_keyframes: true,
            dts: None,
            source: (Source::Encoder, 0),
            machine,
            _folder: folder,
        };
        rig.archive.settle(true);
        rig.set_offering(true);
        rig
    }

    /// As after a kill.
    pub fn restart(&mut self) {
        let (machine, folder) = (Box::new(self.machine.clone()), self.archive.folder.clone());
        self.archive = Archive::open_on(machine, folder, self.retention.clone()).unwrap();
        self.archive.settle(self.retention.is_set());
        self.set_offering(self.offers);
    }

    /// The list of shows may not be written.
    pub fn set_offering(&mut self, is_on: bool) {
        self.offers = is_on;
        let _ = self.archive.set_offering(is_on);
    }

    pub fn go_on_air(&mut self, source: Source) {
        self.source = (source, self.source.1 + 1);
    }

    /// Sends so many segments, every fourth with a keyframe. Returns how many are not stored.
    pub fn send(&mut self, count: u64) -> usize {
        let origin = Origin::new(self.source.0, self.source.1);
        let mut payload = payload(origin, &self.title, 0x0f);
        if !self.has_origin {
            // Only the tables.
            payload.truncate(2 * origin.packet(0).len());
        }
        let refused = (0..count).filter(|_| {
            self.pass(self.segment_ms);
            let mut payload = payload.clone();
            if let Some(dts) = self.dts {
                let frame = fixtures::video(0, None, Timestamps { pts: dts, dts }, false);
                payload.extend(frame.bytes());
                self.dts = Some((dts + 90 * self.segment_ms) % PTS_WRAP);
            }
            let (now, mut claim) = (self.machine.now(), *CLAIM);
            claim.signed.header = Header {
                segment: self.next,
                length: payload.len() as u32,
                random_access: self.has_keyframes && self.next.is_multiple_of(4),
                cut_unix_ms: now.unix_ms,
                payload: Domain::Payload.hash_one(&payload),
                ..claim.signed.header
            };
            self.next += 1;
            if !self.archive.is_recording() {
                let header = claim.signed.header;
                let marks = Marks::of(&payload, header.random_access);
                self.archive.pass(&header, marks, now.steady).unwrap();
                return true;
            }
            let is_refused = self.archive.append(claim, &payload, now.steady).is_err();
            // The system has stamped the file with its own time.
            if let Some(last) = chunks(&self.archive.folder)
                .max_by_key(|it| it.first)
                .filter(|_| !is_refused)
            {
                let file = File::options()
                    .write(true)
                    .open(last.path(&self.archive.folder));
                file.unwrap()
                    .set_modified(clock::system_time(now.unix_ms))
                    .unwrap();
            }
            is_refused
        });
        refused.count()
    }

    pub fn wait(&mut self, seconds: u64) {
        self.pass(1000 * seconds);
    }

    fn pass(&self, ms: u64) {
        self.machine.lock().unwrap().now.steady += Duration::from_millis(ms);
        self.step_clock(ms as i64);
    }

    pub fn step_clock(&self, ms: i64) {
        let now = &mut self.machine.lock().unwrap().now;
        now.unix_ms = now.unix_ms.saturating_add_signed(ms);
    }

    pub fn now(&self) -> Instant {
        self.machine.now().steady
    }

    pub fn unix_ms(&self) -> u64 {
        self.machine.now().unix_ms
    }

    /// Another program takes the rest of the disk. If it leaves nothing, it also takes what is freed, and the list of shows cannot be written.
    pub fn leave_free(&self, bytes: u64) {
        self.machine.lock().unwrap().disk_bytes = match bytes {
            0 => 0,
            _ => bytes.saturating_add(self.used()),
        };
        let draft = self.archive.folder.join("shows.json.new");
        let _ = if bytes == 0 {
            fs::create_dir(draft)
        } else {
            fs::remove_dir(draft)
        };
    }

    pub fn free(&self) -> u64 {
        self.machine.free_bytes(&self.archive.folder).unwrap()
    }

    pub fn used(&self) -> u64 {
        chunks(&self.archive.folder).map(|it| it.bytes).sum()
    }

    /// The first segment of each chunk on the disk.
    pub fn chunks(&self) -> BTreeSet<u64> {
        chunks(&self.archive.folder).map(|it| it.first).collect()
    }

    pub fn reports(&self) -> Vec<Report> {
        self.machine.lock().unwrap().reports.clone()
    }
}
