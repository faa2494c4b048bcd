//! The write path: a replica gathers its clients' changes into one write, has a quorum store their batches, and submits the
//! write to the log. Meanwhile the next changes accumulate.

use super::{
    context::{Context, MAX_WRITE_BYTES, Output, WriteError},
    staging::Staging,
};
use crate::{
    batch::{Batch, Record, SMALL_RECORD_BYTES},
    message::Message,
    store::Stored,
};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::PeerId,
        time::{Duration, Time},
        wire::encode,
    },
    topic::{
        Action, Append, Attestation, Change, Ledger, MAX_CHANGES_BYTES, MAX_RECENT, Manifest,
        Refusal, TopicCommand, Write,
    },
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The retry intervals of an offer and of a command.
const OFFER_AGAIN: Duration = Duration::from_millis(300);
const SAY_AGAIN: Duration = Duration::from_secs(2);
/// How long a change may wait, and a write may stand still.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Batches up to this size come along with the first offer.
const ALONG_BYTES: usize = 512 << 10;
/// The room for changes, without the length of their list.
const COMMAND_BYTES: usize = MAX_CHANGES_BYTES - 8;

/// A change with its records in batches.
#[derive(Clone, Debug)]
pub struct Packed {
    change: Change,
    batches: Vec<Batch>,
    /// Its answer where limits are not raised, if it needs that.
    unless_raised: Option<WriteError>,
}

impl Packed {
    /// Packs the records of a change.
    ///
    /// # Errors
    /// If one of them is too large, or all together are.
    pub fn new(change: Change<Record>) -> Result<Packed, WriteError> {
        Packed::for_ledger(change, &Ledger::default())
    }

    /// The same, with the values of the ledger's tables in chunks if it allows that.
    ///
    /// # Errors
    /// As [`Packed::new`].
    pub fn for_ledger(change: Change<Record>, ledger: &Ledger) -> Result<Packed, WriteError> {
        let (mut batches, mut unless_raised) = (Vec::new(), None);
        let actions = change.into_iter().map(|action| match action {
            Action::Append(Append {
                topic,
                items,
                conditions,
                closes,
            }) => {
                if let Some(record) = items.iter().find(|record| !record.fits()) {
                    return Err(WriteError::Record(record.bytes()));
                }
                let is_table = ledger.topics.get(&topic).is_some_and(|it| it.policy.table);
                let in_chunks = is_table && ledger.has_raised_limits;
                let mut sizes = items.iter().map(Record::bytes);
                let large = sizes.find(|bytes| *bytes > SMALL_RECORD_BYTES);
                unless_raised = (unless_raised.or(large.map(WriteError::Record)))
                    .or(in_chunks.then_some(Refusal::Busy.into()));
                let (items, packed): (_, Vec<Batch>) =
                    Batch::pack_in(&items, in_chunks).into_iter().unzip();
                batches.extend(packed);
                Ok(Action::Append(Append {
                    topic,
                    items,
                    conditions,
                    closes,
                }))
            }
            Action::Create(name, policy) => Ok(Action::Create(name, policy)),
            Action::Delete(name) => Ok(Action::Delete(name)),
            Action::Move(wish) => Ok(Action::Move(wish)),
            Action::Commit(wish, metadata) => {
                unless_raised.get_or_insert(Refusal::Busy.into());
                Ok(Action::Commit(wish, metadata))
            }
        });
        let packed = Packed {
            change: actions.collect::<Result<_, _>>()?,
            batches,
            unless_raised,
        };
        let fits =
            packed.bytes() <= MAX_WRITE_BYTES && encode(&packed.change).len() <= COMMAND_BYTES;
        fits.then_some(packed).ok_or(WriteError::TooLarge)
    }

    /// The size of its records.
    pub fn bytes(&self) -> usize {
        self.change
            .iter()
            .flat_map(Action::batches)
            .map(|batch| batch.bytes as usize)
            .sum()
    }
}

struct Request {
    number: u64,
    packed: Packed,
    came: Time,
}

/// The write that is under way.
struct Flight {
    write: Write,
    manifest: Manifest,
    /// One for each change; none once they were given up.
    requests: Vec<Request>,
    /// When the write began or a replica last requested a further batch, and the batches that each has requested.
    progressed: Time,
    asked: BTreeSet<(PeerId, Hash)>,
    offered: Time,
    said: Option<Time>,
}

#[derive(Default)]
pub(super) struct Writing {
    queue: VecDeque<Request>,
    flight: Option<Flight>,
}

fn fail(requests: impl Iterator<Item = Request>, why: WriteError, outputs: &mut Vec<Output>) {
    outputs.extend(requests.map(|request| Output::Done(request.number, Err(why))));
}

impl Writing {
    pub fn push(&mut self, number: u64, packed: Packed, came: Time) {
        self.queue.push_back(Request {
            number,
            packed,
            came,
        });
    }

    /// Tells all who wait that there is no quorum.
    pub fn give_up(&mut self, outputs: &mut Vec<Output>) {
        if let Some(flight) = &mut self.flight {
            flight.give_up(outputs);
        }
        fail(self.queue.drain(..), WriteError::NoQuorum, outputs);
    }

    /// A replica requests batches. That counts as progress, so a write over a slow connection does not time out.
    pub fn on_want(&mut self, now: Time, from: PeerId, places: &[Hash]) {
        let Some(flight) = &mut self.flight else {
            return;
        };
        for place in flight
            .manifest
            .places()
            .filter(|place| places.contains(place))
        {
            if flight.asked.insert((from, place)) {
                flight.progressed = now;
            }
        }
    }

    pub fn on_stored(&mut self, cx: &Context, from: PeerId, number: u64, attestation: Attestation) {
        if let Some(Flight {
            write, manifest, ..
        }) = &mut self.flight
            && write.number == number
            && write.attestations.len() < cx.standing.replicas.quorum()
            && cx
                .standing
                .replicas
                .is_attested(cx.verifier, manifest, from, &attestation)
        {
            write.attestations.insert(from, attestation);
        }
    }

    pub fn act(&mut self, cx: &mut Context, staging: &mut Staging) -> Stored {
        self.land(cx);
        let late = self
            .queue
            .partition_point(|request| cx.now > request.came + TIMEOUT);
        fail(self.queue.drain(..late), Refusal::Busy.into(), cx.outputs);
        if !cx.standing.has_quorum() {
            return Ok(());
        }
        if !cx.standing.ledger.has_raised_limits {
            self.refuse_beyond_limits(cx);
        }
        if self.flight.is_none()
            && !self.queue.is_empty()
            && cx.standing.ledger.recent() < MAX_RECENT / 2
        {
            self.flight = Some(Flight::begin(cx, staging, self.gather())?);
        }
        if let Some(flight) = &mut self.flight {
            flight.press_on(cx);
        }
        Ok(())
    }

    fn refuse_beyond_limits(&mut self, cx: &mut Context) {
        self.queue.retain(|request| {
            let why = request.packed.unless_raised;
            cx.outputs
                .extend(why.map(|why| Output::Done(request.number, Err(why))));
            why.is_none()
        });
    }

    /// Ends the write under way if it is decided, or can no longer count.
    fn land(&mut self, cx: &mut Context) {
        let (ledger, epoch) = (&cx.standing.ledger, cx.standing.replicas.epoch);
        let is_over = |flight: &mut Flight| {
            flight.write.number <= ledger.written_by(cx.me) || flight.manifest.epoch != epoch
        };
        let Some(Flight {
            write, requests, ..
        }) = self.flight.take_if(is_over)
        else {
            return;
        };
        match ledger.accounts.get(&cx.me) {
            Some(account)
                if (account.written, account.digest) == (write.number, write.digest()) =>
            {
                for (request, outcome) in requests.iter().zip(&*account.outcomes) {
                    cx.outputs.push(Output::Done(
                        request.number,
                        outcome.clone().map_err(WriteError::from),
                    ));
                }
            }
            // Its epoch ended first, or a write from before a restart took its number.
            _ => self.queue = requests.into_iter().chain(self.queue.drain(..)).collect(),
        }
    }

    /// The oldest requests that fit one write.
    fn gather(&mut self) -> Vec<Request> {
        let (mut records, mut command) = (0, 0);
        let fit = self.queue.iter().take_while(|request| {
            records += request.packed.bytes();
            command += encode(&request.packed.change).len();
            records <= MAX_WRITE_BYTES && command <= COMMAND_BYTES
        });
        let count = fit.count();
        self.queue.drain(..count).collect()
    }
}

impl Flight {
    fn begin(cx: &mut Context, staging: &mut Staging, requests: Vec<Request>) -> Stored<Flight> {
        let replicas = &cx.standing.replicas;
        let mut write = Write {
            number: cx.standing.ledger.written_by(cx.me) + 1,
            changes: requests
                .iter()
                .map(|request| request.packed.change.clone())
                .collect(),
            attestations: BTreeMap::new(),
        };
        let manifest = write.manifest(cx.me, replicas.epoch);
        let mut batches: Vec<Batch> = requests
            .iter()
            .flat_map(|request| request.packed.batches.clone())
            .collect();
        for (place, batch) in manifest.places().zip(&batches) {
            staging.put(cx.store, Some(&manifest), place, batch)?;
        }
        write
            .attestations
            .insert(cx.me, replicas.attest(cx.signer, &manifest, cx.report));
        if batches.iter().map(Batch::size).sum::<usize>() > ALONG_BYTES {
            batches.clear();
        }
        cx.send(
            replicas.members.clone(),
            &Message::Offer(manifest.clone(), batches),
        );
        Ok(Flight {
            write,
            manifest,
            requests,
            progressed: cx.now,
            asked: BTreeSet::new(),
            offered: cx.now,
            said: None,
        })
    }

    /// Submits the write once a quorum has attested, and resends what may have been lost.
    fn press_on(&mut self, cx: &mut Context) {
        if cx.now > self.progressed + TIMEOUT {
            self.give_up(cx.outputs);
        }
        let (replicas, write) = (&cx.standing.replicas, &mut self.write);
        write
            .attestations
            .retain(|by, _| replicas.staying.contains(by) && !write.changes.is_empty());
        if write.changes.is_empty() || write.attestations.len() >= replicas.quorum() {
            if self.said.is_none_or(|said| cx.now >= said + SAY_AGAIN) {
                self.said = Some(cx.now);
                cx.outputs
                    .push(Output::Say(TopicCommand::Write(write.clone())));
            }
        } else if cx.now >= self.offered + OFFER_AGAIN {
            self.offered = cx.now;
            cx.send(
                cx.others(&write.attestations),
                &Message::Offer(self.manifest.clone(), Vec::new()),
            );
        }
    }

    /// Goes on as a write without changes: once its number is used up, the other replicas drop what they staged for it.
    fn give_up(&mut self, outputs: &mut Vec<Output>) {
        let why = self
            .said
            .map_or(WriteError::NoQuorum, |_| WriteError::Undecided);
        fail(self.requests.drain(..), why, outputs);
        self.write.changes.clear();
    }
}
