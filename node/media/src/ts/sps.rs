//! What H.264 video declares in its sequence parameter set.

use super::packet::Packet;
use h264_reader::nal::{
    Nal, RefNal, UnitType,
    sps::{ChromaFormat, FrameMbsFlags, HrdParameters, SeqParameterSet},
};

/// The value of `matrix_coefficients` that names no matrix (H.264, table E-5).
const UNSPECIFIED: u8 = 2;

/// The format of a video.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sps {
    /// Width and height in pixels.
    pub size: (u32, u32),
    /// Its profile, constraints and level, as RFC 6381 names them.
    pub profile: [u8; 3],
    /// Its frame rate, if it declares one.
    pub frames_per_1000_s: Option<u32>,
    /// The most bits in any one second, if the encoder declares its rate and buffer.
    pub peak_bits_per_s: Option<u64>,
    /// Whether it may have fields.
    pub is_interlaced: bool,
    /// Whether it names its colour matrix.
    pub has_matrix: bool,
    /// Whether it has 8 bits in 4:2:0, which all browsers decode.
    pub is_common: bool,
}

impl Sps {
    /// Reads it from the first packet of a keyframe.
    pub fn of(packet: &Packet) -> Option<Sps> {
        Sps::of_frame(packet.pes_payload()?)
    }

    /// Reads it from a keyframe, or from the beginning of one.
    pub fn of_frame(frame: &[u8]) -> Option<Sps> {
        let is_sps = |nal: &&[u8]| nal[0] & 0x1f == UnitType::SeqParameterSet.id();
        let nal = nal_units(frame).find(is_sps)?;
        let sps = SeqParameterSet::from_bits(RefNal::new(nal, &[], true).rbsp_bits()).ok()?;
        let (vui, chroma) = (sps.vui_parameters.as_ref(), &sps.chroma_info);
        let colours = vui.and_then(|it| it.video_signal_type.as_ref()?.colour_description.as_ref());
        Some(Sps {
            size: sps.pixel_dimensions().ok()?,
            profile: *nal[1..].first_chunk()?,
            frames_per_1000_s: sps.fps().map(|it| (1000.0 * it).round() as u32),
            peak_bits_per_s: vui.and_then(|it| peak(it.nal_hrd_parameters.as_ref()?)),
            is_interlaced: !matches!(sps.frame_mbs_flags, FrameMbsFlags::Frames),
            has_matrix: colours.is_some_and(|it| it.matrix_coefficients != UNSPECIFIED),
            is_common: chroma.chroma_format == ChromaFormat::YUV420
                && chroma.bit_depth_luma_minus8 == 0,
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

/// The NAL units of a byte stream (H.264, annex B), none of them empty.
pub fn nal_units(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let starts = bytes
        .windows(3)
        .enumerate()
        .filter(|(_, window)| *window == [0, 0, 1])
        .map(|(at, _)| at);
    let mut starts = starts.peekable();
    std::iter::from_fn(move || {
        let begin = starts.next()? + 3;
        let end = starts.peek().copied().unwrap_or(bytes.len());
        let unit = bytes.get(begin..end).unwrap_or_default();
        // Zeros before the next start code belong to neither; a unit never ends with one.
        let length = unit
            .iter()
            .rposition(|&byte| byte != 0)
            .map_or(0, |last| last + 1);
        Some(&unit[..length])
    })
    .filter(|unit| !unit.is_empty())
}
