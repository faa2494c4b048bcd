//! A [`Tab`] and the node's remuxer behind plain numbers, for `../tab/verifier.js`, which names them.
//!
//! Bytes cross in one buffer: the script writes to [`buffer`] before a call, and reads from there after [`poll`]. The module
//! imports nothing, and its only `unsafe` is the attribute that exports a function.

use bytes::Bytes;
use hamlet_media::{
    mp4::{Init, Remuxer},
    ts::trailer::About,
};
use hamlet_overlay::{
    base::{identity::Ed25519Verifier, time::Time},
    io::Segment,
};
use hamlet_tabs::{
    chat,
    message::Role,
    replay,
    stream::Fingerprint,
    tab::{Input, Mode, Output, Tab},
};
use std::{cell::RefCell, collections::VecDeque, sync::Arc};

/// The kinds of outputs.
#[derive(Clone, Copy)]
enum Kind {
    ToNode = 1,
    ToPeer,
    OpenAsRelay,
    OpenAsReceiver,
    Signal,
    Close,
    InvalidNode,
    Codecs,
    Mp4,
    Unsupported,
    /// After the MP4 of a segment: its signed time.
    Segment,
    /// The audience, and the title.
    About,
    /// A chat message that the source has signed.
    Chat,
    Widen,
}

#[derive(Default)]
struct Module {
    buffer: Vec<u8>,
    fingerprint: Fingerprint,
    tab: Option<Tab>,
    /// The last stored segment that was played.
    replayed: Option<u64>,
    remuxer: Remuxer,
    /// The head that the player has got last.
    init: Option<Arc<Init>>,
    outputs: VecDeque<(Kind, u32, Bytes)>,
    /// The pair of the last output, or its other number.
    pair: u32,
}

thread_local! {
    static MODULE: RefCell<Module> = RefCell::default();
}

impl Module {
    fn take(&mut self, output: Output) {
        let none = Bytes::new();
        self.outputs.push_back(match output {
            Output::ToNode(bytes) => (Kind::ToNode, 0, bytes),
            Output::ToPeer(pair, bytes) => (Kind::ToPeer, pair, bytes),
            Output::Open(pair, Role::Relay) => (Kind::OpenAsRelay, pair, none),
            Output::Open(pair, Role::Receiver) => (Kind::OpenAsReceiver, pair, none),
            Output::Signal(pair, text) => (Kind::Signal, pair, text.into()),
            Output::Widen(pair) => (Kind::Widen, pair, none),
            Output::Close(pair) => (Kind::Close, pair, none),
            Output::InvalidNode => (Kind::InvalidNode, 0, none),
            Output::Play(segment) => return self.remux(&segment),
        });
    }

    fn remux(&mut self, segment: &Segment) {
        for fragment in self.remuxer.push(segment, segment.discontinuity) {
            if self.init.is_none() && !fragment.random_access {
                continue;
            }
            let init = fragment.init;
            if self
                .init
                .replace(init.clone())
                .is_none_or(|last| last != init)
            {
                self.outputs
                    .push_back((Kind::Codecs, 0, init.codecs.clone().into()));
                self.outputs.push_back((Kind::Mp4, 0, init.bytes.clone()));
            }
            self.outputs.push_back((Kind::Mp4, 0, fragment.bytes));
        }
        if let (names, true) = self.remuxer.unsupported() {
            self.outputs
                .push_back((Kind::Unsupported, 0, names.join(" and ").into()));
        }
        if let Some(about) = About::of(&segment.payload.concat()) {
            self.outputs
                .push_back((Kind::About, about.audience, about.title.into()));
        }
        let time = segment.cut_unix_ms.to_string().into();
        self.outputs.push_back((Kind::Segment, 0, time));
    }

    /// Plays a node's answer with stored segments, as far as they follow those before.
    fn replay(&mut self, answer: &[u8]) {
        let Some(segments) = replay::verify(answer, self.fingerprint, &Ed25519Verifier) else {
            return self.take(Output::InvalidNode);
        };
        for mut segment in segments {
            if Some(segment.number) > self.replayed {
                let last = self.replayed.replace(segment.number);
                segment.discontinuity = last.is_some_and(|last| last + 1 != segment.number);
                self.remux(&segment);
            }
        }
    }
}

/// Gives the buffer this length, and returns its address.
#[unsafe(no_mangle)]
pub extern "C" fn buffer(length: usize) -> *mut u8 {
    MODULE.with_borrow_mut(|module| {
        module.buffer.resize(length, 0);
        module.buffer.as_mut_ptr()
    })
}

/// The buffer's length.
#[unsafe(no_mangle)]
pub extern "C" fn length() -> usize {
    MODULE.with_borrow(|module| module.buffer.len())
}

/// Starts a tab for the fingerprint in the buffer. It connects with no other tab until it is told so.
#[unsafe(no_mangle)]
pub extern "C" fn start() {
    MODULE.with_borrow_mut(|module| {
        let fingerprint = module.buffer[..].try_into().ok();
        module.fingerprint = fingerprint.unwrap_or_default();
        module.tab =
            fingerprint.map(|it| Tab::new(it, Arc::new(Ed25519Verifier), Mode::ServerOnly));
    });
}

/// Hands the tab an input, whose bytes are in the buffer.
#[unsafe(no_mangle)]
pub extern "C" fn handle(now_ms: f64, kind: u32, pair: u32) {
    MODULE.with_borrow_mut(|module| {
        let bytes = std::mem::take(&mut module.buffer);
        let input = match kind {
            0 => {
                (module.remuxer, module.init) = Default::default();
                Input::Connected
            }
            1 => Input::FromNode(bytes.into()),
            2 => Input::FromPeer(pair, bytes.into()),
            3 => Input::Signal(pair, String::from_utf8(bytes).unwrap_or_default()),
            4 => Input::Opened(pair),
            5 => Input::Closed(pair),
            6 => Input::Congested(pair),
            7 => Input::Mode(Mode::ServerOnly),
            8 => Input::Mode(Mode::Receive),
            9 => Input::Mode(Mode::Relay),
            11 => return module.replay(&bytes),
            // Another quality: its frames go on in the same timeline.
            12 => Input::Connected,
            13 => {
                let message = chat::verify(&bytes, module.fingerprint, &Ed25519Verifier);
                let output = message.map(|it| (Kind::Chat, 0, it.into()));
                return module.outputs.extend(output);
            }
            14 => Input::Mode(Mode::Phone),
            15 => Input::Unsent(pair),
            _ => Input::Wake,
        };
        if let Some(tab) = &mut module.tab {
            tab.handle(Time::from_micros((now_ms * 1000.0) as u64), input);
        }
        while let Some(output) = module.tab.as_mut().and_then(Tab::poll) {
            module.take(output);
        }
    });
}

/// The kind of the next output, whose bytes are in the buffer then; 0 if there is none.
#[unsafe(no_mangle)]
pub extern "C" fn poll() -> u32 {
    MODULE.with_borrow_mut(|module| {
        let Some((kind, pair, bytes)) = module.outputs.pop_front() else {
            return 0;
        };
        (module.pair, module.buffer) = (pair, bytes.into());
        kind as u32
    })
}

/// The pair of the last output.
#[unsafe(no_mangle)]
pub extern "C" fn pair() -> u32 {
    MODULE.with_borrow(|module| module.pair)
}

/// When the tab needs to be woken; infinite for never.
#[unsafe(no_mangle)]
pub extern "C" fn wake_at_ms() -> f64 {
    let at = MODULE.with_borrow_mut(|module| module.tab.as_mut()?.wake_at());
    at.map_or(f64::INFINITY, |at| at.as_micros() as f64 / 1000.0)
}

/// One of the tab's counts.
#[unsafe(no_mangle)]
pub extern "C" fn count(which: usize) -> f64 {
    let counts = MODULE.with_borrow(|module| module.tab.as_ref().map(Tab::counts));
    let counts = counts.unwrap_or_default();
    let all = [
        counts.from_node_bytes,
        counts.from_peers_bytes,
        counts.given_bytes,
        counts.relays.into(),
        counts.receivers.into(),
        counts.invalid_senders,
    ];
    all.get(which).map_or(0.0, |count| *count as f64)
}
