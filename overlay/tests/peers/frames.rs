//! A frame of every message and every command: each is decoded, and encoded to the same bytes again. The head of a frame changes
//! only with the wire version. Commands, votes and evidence never change, since they are signed and stored.
//!
//! A line of `golden/frames.txt` says what a frame is, and its bytes in hexadecimal. A new message gets a line of its own.

use bytes::Bytes;
use hamlet_consensus::{
    Message as Agreement,
    reconfiguration::Transfer,
    wire::{Malformed, decode, encode},
};
use hamlet_overlay::{
    base::wire::Frame,
    cluster::command::{ClusterCommand, EpochProof},
    message::Message,
    network::{
        address_record::AddressRecord,
        lineage::Lineage,
        roster::{self, roll::Answer},
        walk::Batch,
    },
};
use serde::{Serialize, de::DeserializeOwned};

fn again<T: Serialize + DeserializeOwned>(body: &[u8]) -> Result<Bytes, Malformed> {
    Ok(encode(&decode::<T>(body)?).into())
}

/// The frame that is made of what a frame was decoded to.
fn encoded_again(frame: &Frame) -> Result<Vec<u8>, Malformed> {
    let (message, body) = Message::decode(frame)?;
    let body = match &message {
        Message::Agreement { .. } => {
            let message = Agreement::decode(&body)?;
            if let Agreement::Commands(commands) = &message {
                for command in commands {
                    assert_eq!(again::<ClusterCommand>(&command.payload)?, command.payload);
                }
            }
            message.encode().into()
        }
        Message::Transfer => Transfer::decode(&body)?.encode().into(),
        Message::SubmitForMe | Message::Visit { .. } => again::<ClusterCommand>(&body)?,
        Message::EpochProof => again::<Vec<EpochProof>>(&body)?,
        Message::Batch => again::<Batch>(&body)?,
        Message::Lineage => again::<Lineage>(&body)?,
        Message::Hello { .. } => again::<AddressRecord>(&body)?,
        Message::Addresses | Message::Referral => again::<Vec<AddressRecord>>(&body)?,
        Message::Answers { .. } => again::<Vec<Answer>>(&body)?,
        Message::Roster => encode(&roster::Transfer::decode(&body)?).into(),
        _ => body,
    };
    let frame = message.frame_with(body);
    Ok([&frame.head[..], &frame.body].concat())
}

#[test]
fn every_frame_keeps_its_bytes() {
    for line in include_str!("../golden/frames.txt").lines() {
        let (name, bytes) = line.rsplit_once(' ').unwrap();
        let digits = bytes.as_bytes().chunks(2);
        let digits = digits.map(|pair| std::str::from_utf8(pair).unwrap());
        let frame: Vec<u8> = digits
            .map(|pair| u8::from_str_radix(pair, 16).unwrap())
            .collect();
        let encoded = encoded_again(&Frame::received(frame.clone().into()));
        assert!(encoded.as_ref() == Ok(&frame), "{name}");
    }
}
