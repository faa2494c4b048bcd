//! What H.264 video declares in its sequence parameter set.

use crate::{mp4::nal_units, ts::packet::Packet};
use h264_reader::nal::{
    Nal, RefNal, UnitType,
    sps::{HrdParameters, SeqParameterSet},
};

/// The size and rate of a video.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sps {
    /// Width and height in pixels.
    pub size: (u32, u32),
    /// The most bits in any one second, if the encoder declares its rate and buffer.
    pub peak_bits_per_s: Option<u64>,
}

impl Sps {
    /// Reads it from the first packet of a keyframe.
    pub fn of(packet: &Packet) -> Option<Sps> {
        let is_sps = |nal: &&[u8]| nal[0] & 0x1f == UnitType::SeqParameterSet.id();
        let nal = nal_units(packet.pes_payload()?).find(is_sps)?;
        let sps = SeqParameterSet::from_bits(RefNal::new(nal, &[], true).rbsp_bits()).ok()?;
        Some(Sps {
            size: sps.pixel_dimensions().ok()?,
            peak_bits_per_s: sps
                .vui_parameters
                .and_then(|it| peak(&it.nal_hrd_parameters?)),
        })
    }
}

/// H.264, E.2.2.
fn peak(hrd: &HrdParameters) -> Option<u64> {
    let spec = hrd.cpb_specs.last()?;
    let rate = (u64::from(spec.bit_rate_value_minus1) + 1) << (6 + hrd.bit_rate_scale);
    let buffer = (u64::from(spec.cpb_size_value_minus1) + 1) << (4 + hrd.cpb_size_scale);
    Some(rate + buffer)
}
