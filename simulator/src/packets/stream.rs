//! A reliable, ordered stream of messages `M`. Only their sizes are cut into packets.

use std::collections::{BTreeMap, VecDeque};

/// The part of a stream in one packet.
#[derive(Clone)]
pub(super) struct Chunk<M> {
    pub lane: usize,
    number: u64,
    pub bytes: u32,
    /// The messages that end in it.
    completes: Vec<M>,
}

pub(super) struct Sender<M> {
    lane: usize,
    next: u64,
    /// Each with the bytes that are left of it.
    unsent: VecDeque<(M, u32)>,
    lost: VecDeque<Chunk<M>>,
    /// The size of both.
    pub pending_bytes: u64,
}

impl<M> Sender<M> {
    pub fn new(lane: usize) -> Sender<M> {
        Sender {
            lane,
            next: 0,
            unsent: VecDeque::new(),
            lost: VecDeque::new(),
            pending_bytes: 0,
        }
    }

    pub fn write(&mut self, message: M, bytes: u32) {
        self.pending_bytes += u64::from(bytes);
        self.unsent.push_back((message, bytes));
    }

    pub fn on_loss(&mut self, chunk: Chunk<M>) {
        self.pending_bytes += u64::from(chunk.bytes);
        self.lost.push_back(chunk);
    }

    /// The next chunk, and how many of its bytes are sent for the first time.
    pub fn take(&mut self, room: u32) -> Option<(Chunk<M>, u32)> {
        let (chunk, new_bytes) = match self.lost.pop_front() {
            Some(chunk) => (chunk, 0),
            None if self.unsent.is_empty() => return None,
            None => {
                let chunk = self.cut(room);
                let bytes = chunk.bytes;
                (chunk, bytes)
            }
        };
        self.pending_bytes -= u64::from(chunk.bytes);
        Some((chunk, new_bytes))
    }

    fn cut(&mut self, room: u32) -> Chunk<M> {
        let mut chunk = Chunk {
            lane: self.lane,
            number: self.next,
            bytes: 0,
            completes: Vec::new(),
        };
        self.next += 1;
        while let Some((message, left)) = self
            .unsent
            .pop_front_if(|(_, left)| chunk.bytes + *left <= room)
        {
            chunk.bytes += left;
            chunk.completes.push(message);
        }
        if let Some((_, left)) = self.unsent.front_mut() {
            *left -= room - chunk.bytes;
            chunk.bytes = room;
        }
        chunk
    }
}

pub(super) struct Receiver<M> {
    next: u64,
    /// What waits behind a lost packet.
    blocked: BTreeMap<u64, Vec<M>>,
}

impl<M> Receiver<M> {
    pub fn new() -> Receiver<M> {
        Receiver {
            next: 0,
            blocked: BTreeMap::new(),
        }
    }

    pub fn receive(&mut self, chunk: Chunk<M>, mut deliver: impl FnMut(M)) {
        if chunk.number > self.next {
            self.blocked.insert(chunk.number, chunk.completes);
            return;
        }
        let mut ready = (chunk.number == self.next).then_some(chunk.completes);
        while let Some(messages) = ready {
            messages.into_iter().for_each(&mut deliver);
            self.next += 1;
            ready = self.blocked.remove(&self.next);
        }
    }
}
