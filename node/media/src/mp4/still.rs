//! An H.264 frame that repeats the last one.
//!
//! Browsers play no audio for which they have no video. So while the video pauses they get this frame, a P slice in which all
//! macroblocks are skipped (H.264, 7.3.3 and 7.3.4). No other frame refers to it, so the encoder's next one decodes as it would without.

use h264_reader::{
    nal::{
        pps::PicParameterSet,
        slice::{PicOrderCountLsb, SliceHeader},
        sps::{FrameMbsFlags, PicOrderCntType, SeqParameterSet},
    },
    rbsp::{BitWrite, BitWriter, ByteWriter},
};
use std::io;

/// The header of a NAL unit with a slice that is no reference.
const NON_REFERENCE: u8 = 1;
const P_SLICE: u32 = 5;
/// Those of a frame of level 5.2.
const MAX_MACROBLOCKS: u32 = 36_864;

/// With these, CABAC expects a skipped macroblock and begins in state 44 (table 9-13).
const QP: i32 = 51;
const CABAC_INIT_IDC: u32 = 2;
/// `rangeTabLPS` from that state to the last (table 9-44).
#[rustfmt::skip]
const RANGE_LPS: [[u8; 4]; 19] = [
    [14, 18, 21, 24], [14, 17, 20, 23], [13, 16, 19, 22], [12, 15, 18, 21], [12, 14, 17, 20], [11, 14, 16, 19], [11, 13, 15, 18],
    [10, 12, 15, 17], [10, 12, 14, 16], [9, 11, 13, 15], [9, 11, 12, 14], [8, 10, 12, 14], [8, 9, 11, 13], [7, 9, 11, 12],
    [7, 9, 10, 12], [7, 8, 10, 11], [6, 8, 9, 11], [6, 7, 9, 10], [6, 7, 8, 9],
];

/// What the frame has to know of those before it.
#[derive(Debug, Default)]
pub struct Still {
    /// Of the last reference frame.
    reference: Option<(u16, PicParameterSet)>,
    /// The low bits of the highest picture order count.
    order: u32,
}

impl Still {
    /// Takes the first slice of the next frame.
    pub fn note(&mut self, slice: &SliceHeader, sps: &SeqParameterSet, pps: &PicParameterSet) {
        if slice.dec_ref_pic_marking.is_some() {
            self.reference = Some((slice.frame_num, pps.clone()));
        }
        if let Some(
            PicOrderCountLsb::Frame(order)
            | PicOrderCountLsb::FieldsAbsolute {
                pic_order_cnt_lsb: order,
                ..
            },
        ) = slice.pic_order_cnt_lsb
            && let Some(bits) = order_bits(sps)
            && (slice.idr_pic_id.is_some() || order.wrapping_sub(self.order) >> (bits - 1) & 1 == 0)
        {
            self.order = order;
        }
    }

    /// The frame as a sample of MP4; `None` for interlaced video and other rare kinds.
    pub fn sample(&self, sps: &SeqParameterSet) -> Option<Vec<u8>> {
        let (frame_num, pps) = self.reference.as_ref()?;
        let macroblocks = sps
            .pic_width_in_mbs()
            .checked_mul(sps.pic_height_in_map_units())?;
        let is_common = matches!(sps.frame_mbs_flags, FrameMbsFlags::Frames)
            && !matches!(sps.pic_order_cnt, PicOrderCntType::TypeOne { .. })
            && !sps.chroma_info.separate_colour_plane_flag
            && sps.max_num_ref_frames > 0
            && pps.slice_groups.is_none()
            && macroblocks <= MAX_MACROBLOCKS;
        is_common.then_some(())?;
        let mut bits = BitWriter::new(ByteWriter::new(vec![NON_REFERENCE]));
        self.write_header(&mut bits, *frame_num, sps, pps).ok()?;
        match pps.entropy_coding_mode_flag {
            true => write_cabac_skips(&mut bits, macroblocks).ok()?,
            false => bits.write_ue(macroblocks).ok()?,
        }
        bits.write_rbsp_trailing_bits().ok()?;
        let unit = bits.into_writer().into_writer();
        Some([&(unit.len() as u32).to_be_bytes()[..], &unit].concat())
    }

    fn write_header(
        &self,
        bits: &mut impl BitWrite,
        last_frame_num: u16,
        sps: &SeqParameterSet,
        pps: &PicParameterSet,
    ) -> io::Result<()> {
        let next = |last: u32, bits: u32| (last + 1) % (1 << bits);
        for first_macroblock_type_and_pps in [0, P_SLICE, pps.pic_parameter_set_id.id().into()] {
            bits.write_ue(first_macroblock_type_and_pps)?;
        }
        let count = sps.log2_max_frame_num().into();
        bits.write_var(count, next(last_frame_num.into(), count))?;
        if let Some(count) = order_bits(sps) {
            bits.write_var(count, next(self.order, count))?;
            if pps.bottom_field_pic_order_in_frame_present_flag {
                bits.write_se(0)?;
            }
        }
        if pps.redundant_pic_cnt_present_flag {
            bits.write_ue(0)?;
        }
        // One reference, in the default order.
        bits.write_bit(true)?;
        bits.write_ue(0)?;
        bits.write_bit(false)?;
        if pps.weighted_pred_flag {
            // The denominators of luma and chroma, and no weights.
            let planes = if sps.chroma_info.chroma_array_type() == 0 {
                1
            } else {
                2
            };
            (0..planes).try_for_each(|_| bits.write_ue(0))?;
            (0..planes).try_for_each(|_| bits.write_bit(false))?;
        }
        if pps.entropy_coding_mode_flag {
            bits.write_ue(CABAC_INIT_IDC)?;
        }
        bits.write_se(QP - 26 - pps.pic_init_qp_minus26)?;
        if pps.deblocking_filter_control_present_flag {
            // It is off.
            bits.write_ue(1)?;
        }
        Ok(())
    }
}

fn order_bits(sps: &SeqParameterSet) -> Option<u32> {
    match sps.pic_order_cnt {
        PicOrderCntType::TypeZero {
            log2_max_pic_order_cnt_lsb_minus4: less,
        } => Some(u32::from(less) + 4),
        _ => None,
    }
}

/// Encodes `mb_skip_flag` and `end_of_slice_flag` of each macroblock (9.3.4), all but the stop bit. Only the last symbol is not the
/// expected one, so the interval keeps its lower end, and each renormalisation writes a zero.
fn write_cabac_skips(bits: &mut BitWriter<impl io::Write>, macroblocks: u32) -> io::Result<()> {
    while bits.writer().is_none() {
        bits.write_bit(true)?;
    }
    let mut range = 510_u32;
    let mut renormalise = |range: u32| match range < 256 {
        true => bits.write_bit(false).map(|()| 2 * range),
        false => Ok(range),
    };
    for number in 0..macroblocks as usize {
        range = renormalise(range)?;
        let lps = RANGE_LPS[number.min(RANGE_LPS.len() - 1)][(range >> 6 & 3) as usize];
        range = renormalise(range - u32::from(lps))? - 2;
    }
    bits.write_var(8, range >> 1)
}
