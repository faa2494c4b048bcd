//! Attacks on how peers choose their parents.

use super::{
    Behaviour, Chain, Place,
    everywhere::Everywhere,
    outsider::{Guest, Watcher},
};
use hamlet_consensus::wire;
use hamlet_overlay::{
    base::{identity::PeerId, set::SlotSet},
    io::{Class, Input, Output},
    message::{Message, ShardOffer},
    network::{
        address_record::AddressRecord,
        view::{SegmentNumber, StreamNumber},
    },
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, str::FromStr};

/// An overstated offer claims that shards come this many milliseconds earlier than they do.
const EARLIER_MS: u16 = 300;
/// The most peers that fit into a referral.
const REFERRED: usize = 8;

/// What Byzantine peers do beside their behaviour, and before that begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Attack {
    /// They claim a large uplink and early shards, and grant every subscription. They serve only what fits.
    Overstate,
    /// They claim to have no upload to spare, but answer probes.
    Understate,
    /// They refer every peer to each other, and to nobody else.
    Eclipse,
    /// They subscribe to a whole stream at everybody in the roster, and answer probes.
    SubscribeEverywhere,
    /// The same, and they stay guests. In a network of one cluster each is then everybody's partner, as if it had chosen its key for that.
    SybilGuests,
    /// The same, but they claim only to watch, so nobody probes them.
    ClaimToWatch,
}

impl Attack {
    pub(crate) fn start(self) -> Box<dyn Behaviour> {
        let everywhere = Box::<Everywhere>::default;
        match self {
            Attack::Overstate => Box::<Overstate>::default(),
            Attack::Understate => Box::new(Understate),
            Attack::Eclipse => Box::<Eclipse>::default(),
            Attack::SubscribeEverywhere => everywhere(),
            Attack::SybilGuests => Box::new(Chain(vec![Box::new(Guest), everywhere()])),
            Attack::ClaimToWatch => Box::new(Chain(vec![Box::new(Watcher), everywhere()])),
        }
    }
}

impl fmt::Display for Attack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl FromStr for Attack {
    type Err = serde::de::value::Error;

    fn from_str(text: &str) -> Result<Attack, Self::Err> {
        Attack::deserialize(serde::de::value::StrDeserializer::new(text))
    }
}

/// Changes an output if it is an offer.
fn edit_offer(mut output: Output, edit: impl FnOnce(&[PeerId], &mut ShardOffer)) -> Output {
    if let Output::Send {
        to,
        frame,
        class: Class::Notice,
        ..
    } = &mut output
        && let Ok((Message::ShardOffer(mut offer), _)) = Message::decode(frame)
    {
        edit(to, &mut offer);
        *frame = Message::ShardOffer(offer).frame();
    }
    output
}

#[derive(Default)]
struct Overstate {
    wanted: BTreeMap<(PeerId, StreamNumber), SlotSet>,
}

impl Behaviour for Overstate {
    fn input(&mut self, _: &Place, input: Input, _: &mut Vec<Output>) -> Option<Input> {
        if let Input::Frame { from, frame } = &input
            && let Ok((Message::Subscribe(wanted), _)) = Message::decode(frame)
        {
            self.wanted.insert((*from, wanted.stream), wanted.slots);
        }
        Some(input)
    }

    fn output(&mut self, _: &Place, output: Output, outputs: &mut Vec<Output>) {
        outputs.push(edit_offer(output, |to, offer| {
            let wanted = to
                .first()
                .and_then(|it| self.wanted.get(&(*it, offer.stream)));
            (offer.granted, offer.spare) = (*wanted.unwrap_or(&offer.granted), u8::MAX);
            for ms_ago in offer
                .early
                .iter_mut()
                .map(|it| &mut it.1)
                .chain(&mut offer.decoded_ms)
            {
                *ms_ago = ms_ago.saturating_add(EARLIER_MS);
            }
        }));
    }
}

struct Understate;

impl Behaviour for Understate {
    fn input(&mut self, _: &Place, mut input: Input, _: &mut Vec<Output>) -> Option<Input> {
        if let Input::Frame { frame, .. } = &mut input
            && let Ok((Message::Subscribe(mut wanted), _)) = Message::decode(frame)
        {
            wanted.slots = SlotSet::EMPTY;
            *frame = Message::Subscribe(wanted).frame();
        }
        Some(input)
    }

    fn output(&mut self, _: &Place, output: Output, outputs: &mut Vec<Output>) {
        outputs.push(edit_offer(output, |_, offer| offer.spare = 0));
    }
}

#[derive(Default)]
struct Eclipse {
    /// The addresses of the colluders that it has met, the last one first.
    colluders: Vec<AddressRecord>,
}

impl Behaviour for Eclipse {
    fn input(&mut self, at: &Place, input: Input, outputs: &mut Vec<Output>) -> Option<Input> {
        let Input::Frame { from, frame } = &input else {
            return Some(input);
        };
        let is_asked = match (Message::decode(frame), at.collusion.is_one_of_us(*from)) {
            (Ok((Message::Hello { .. }, body)), true) => {
                self.colluders.retain(|it| it.peer != *from);
                self.colluders.splice(..0, wire::decode(&body).ok());
                self.colluders.truncate(REFERRED);
                return Some(input);
            }
            (Ok((Message::Hello { .. }, _)), false) => false,
            (Ok((Message::FindPeers { .. }, _)), false) => true,
            _ => return Some(input),
        };
        outputs.push(Output::Send {
            to: vec![*from],
            frame: Message::Referral.frame_with(wire::encode(&self.colluders).into()),
            class: Class::Control,
            stream: None,
            segment: SegmentNumber::MAX,
        });
        (!is_asked).then_some(input)
    }
}
