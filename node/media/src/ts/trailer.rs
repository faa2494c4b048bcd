//! What a source adds at the end of a segment, in packets of private PIDs. Its signature covers them, and players skip them.

use super::packet::PACKET_BYTES;

/// The PID of [`About`].
pub const ABOUT_PID: u16 = 0x1ff0;
/// The PID of the qualities' signed headers.
pub const QUALITY_PID: u16 = 0x1ff1;
const MAGIC: &[u8] = b"HMLT";
/// A packet's header, the magic, and the length of its entry.
const HEAD_BYTES: usize = 9;
/// The longest title in UTF-8: it shares a packet with the audience.
pub const MAX_TITLE_BYTES: usize = PACKET_BYTES - HEAD_BYTES - size_of::<u32>();

/// A packet with this entry, which has to fit.
pub fn packet(pid: u16, continuity: u8, entry: &[u8]) -> Vec<u8> {
    let [high, low] = pid.to_be_bytes();
    let header = [0x47, high, low, 0x10 | (continuity & 0x0f)];
    let mut packet = [&header[..], MAGIC, &[entry.len() as u8], entry].concat();
    packet.resize(PACKET_BYTES, 0xff);
    packet
}

/// The PID and the entry of a packet, if it is of a trailer.
pub fn entry(packet: &[u8; PACKET_BYTES]) -> Option<(u16, &[u8])> {
    let pid = u16::from_be_bytes([packet[1], packet[2]]);
    let (&length, rest) = packet[4..].strip_prefix(MAGIC)?.split_first()?;
    let entry = rest.get(..length.into())?;
    matches!(pid, ABOUT_PID | QUALITY_PID).then_some((pid, entry))
}

/// The entries of one PID in a payload's trailer, the last first.
pub fn entries(payload: &[u8], pid: u16) -> impl Iterator<Item = &[u8]> {
    let trailer = payload.as_chunks().0.iter().rev().map_while(entry);
    trailer.filter_map(move |(its, entry)| (its == pid).then_some(entry))
}

/// What a channel says of its show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct About {
    /// At most [`MAX_TITLE_BYTES`].
    pub title: String,
    /// The source's estimate of the viewers at all nodes.
    pub audience: u32,
}

impl About {
    /// Reads it from a segment's trailer.
    pub fn of(payload: &[u8]) -> Option<About> {
        let (audience, title) = entries(payload, ABOUT_PID).next()?.split_first_chunk()?;
        Some(About {
            title: String::from_utf8_lossy(title).into_owned(),
            audience: u32::from_be_bytes(*audience),
        })
    }

    /// Its packet in a trailer.
    pub fn packet(&self, continuity: u8) -> Vec<u8> {
        let entry = [&self.audience.to_be_bytes(), self.title.as_bytes()].concat();
        packet(ABOUT_PID, continuity, &entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ts::packet::Packet;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_title_is_read_from_the_end_of_a_payload_only(title in "\\PC{0,43}", audience: u32) {
            let about = About { title, audience };
            let (ours, null) = (about.packet(0), Packet::null().bytes().to_vec());
            prop_assert_eq!(About::of(&[&null[..], &ours].concat()), Some(about));
            prop_assert_eq!(About::of(&[&ours[..], &null].concat()), None);
        }

        #[test]
        fn no_length_leads_out_of_a_packet(length: u8) {
            let mut bytes = About::default().packet(0);
            bytes[HEAD_BYTES - 1] = length;
            prop_assert_eq!(About::of(&bytes).is_some(), (4..=179).contains(&length));
        }
    }
}
