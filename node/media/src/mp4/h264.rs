//! H.264: from the byte stream of a transport stream (annex B) to the access units that MP4 holds.
//!
//! A PES payload with a timestamp holds one access unit, as broadcasting asks for and every common muxer does
//! it (ETSI TS 101 154, 4.1.5). Delimiters and filler data are left out, and so are parameter sets: they are
//! what the decoder is configured with.

use super::{still::Still, units::Unit};
use crate::ts::{packet::Timestamps, sps::nal_units};
use h264_reader::{
    Context,
    nal::{
        Nal, RefNal, UnitType,
        pps::PicParameterSet,
        sei::{HeaderType, SeiReader, recovery_point::RecoveryPoint},
        slice::{DecRefPicMarking, SliceFamily, SliceHeader},
        sps::SeqParameterSet,
    },
    rbsp::BitRead as _,
};

/// The part of the configuration that high profiles have outside their parameter sets.
pub type Format = mp4_atom::AvccExt;

/// The configuration of a decoder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The sequence parameter set, without start code.
    pub sps: Vec<u8>,
    /// The picture parameter sets, in the order of their first appearance.
    pub pps: Vec<Vec<u8>>,
    /// The picture's width in pixels.
    pub width: u16,
    /// The picture's height in pixels.
    pub height: u16,
    /// The width and the height of a pixel, if it is no square.
    pub pixel: Option<(u16, u16)>,
    /// Pictures per 1000 seconds, if the stream says so.
    pub frames_per_1000_s: Option<u32>,
    /// The codec's name as browsers know it (RFC 6381).
    pub codec: String,
    /// How the picture's samples are coded.
    pub format: Format,
}

/// One picture.
#[derive(Debug, PartialEq, Eq)]
pub struct Picture {
    /// When to show and decode it, in 90 kHz ticks of its source.
    pub at: Timestamps,
    /// Its slices and supplemental information, each after its length in four bytes.
    pub payload: Vec<u8>,
    /// Whether a decoder can start with it.
    pub sync: bool,
}

/// More picture parameter sets than streams have; there could be 256 (H.264, 7.4.2.2).
const PPS_MAX: usize = 32;
/// A longer parameter set has no room in MP4.
const PARAMETERS_BYTES_MAX: usize = u16::MAX as usize;

/// Makes pictures of PES payloads, and keeps the parameter sets.
#[derive(Debug, Default)]
pub struct Pictures {
    sps: Option<(Vec<u8>, SeqParameterSet)>,
    pps: Vec<Vec<u8>>,
    /// With which pictures a browser can begin.
    pub starts: Starts,
    still: Still,
}

impl Pictures {
    /// The picture of this unit, if there is one in it.
    pub fn push(&mut self, unit: &Unit) -> Option<Picture> {
        let mut picture = Picture {
            at: unit.at,
            payload: Vec::with_capacity(unit.payload.len() + 16),
            sync: false,
        };
        let mut has_slice = false;
        let mut traits = Traits::default();
        for nal in nal_units(&unit.payload) {
            let Ok(header) = RefNal::new(nal, &[], true).header() else {
                continue;
            };
            match header.nal_unit_type() {
                UnitType::SeqParameterSet => {
                    traits.configures = true;
                    self.take_sps(nal);
                }
                UnitType::PicParameterSet => self.take_pps(nal),
                UnitType::AccessUnitDelimiter
                | UnitType::FillerData
                | UnitType::EndOfSeq
                | UnitType::EndOfStream => {}
                kind => {
                    if kind == UnitType::SEI {
                        self.starts.read_information(nal, &mut traits);
                    } else if matches!(kind.id(), 1..=5) && !std::mem::replace(&mut has_slice, true)
                    {
                        self.read_slice(nal, &mut traits);
                    }
                    traits.idr |= kind == UnitType::SliceLayerWithoutPartitioningIdr;
                    let length = nal.len() as u32;
                    picture.payload.extend_from_slice(&length.to_be_bytes());
                    picture.payload.extend_from_slice(nal);
                }
            }
        }
        picture.sync = has_slice && self.starts.note(traits);
        has_slice.then_some(picture)
    }

    /// The configuration of the decoder, once it is known.
    pub fn config(&self) -> Option<Config> {
        let (bytes, sps) = self.sps.as_ref()?;
        if self.pps.is_empty() {
            return None;
        }
        let (width, height) = sps.pixel_dimensions().ok()?;
        let vui = sps.vui_parameters.as_ref();
        let pixel = vui.and_then(|vui| vui.aspect_ratio_info.as_ref()?.get());
        let fps = sps.fps().filter(|fps| (0.1..=1000.0).contains(fps));
        Some(Config {
            sps: bytes.clone(),
            pps: self.pps.clone(),
            width: width.try_into().ok()?,
            height: height.try_into().ok()?,
            pixel: pixel.filter(|(width, height)| width != height),
            frames_per_1000_s: fps.map(|fps| (fps * 1000.0).round() as u32),
            codec: sps.rfc6381().to_string(),
            format: Format {
                chroma_format: u8::try_from(sps.chroma_info.chroma_format.to_u32()).ok()?,
                bit_depth_luma: sps.chroma_info.bit_depth_luma_minus8 + 8,
                bit_depth_chroma: sps.chroma_info.bit_depth_chroma_minus8 + 8,
                sequence_parameter_sets_ext: Vec::new(),
            },
        })
    }

    /// A frame that repeats the last one, if the stream allows it.
    pub fn still(&self) -> Option<Vec<u8>> {
        self.still.sample(&self.sps.as_ref()?.1)
    }

    /// Notes what a slice says of its picture; the first one says it for all.
    fn read_slice(&mut self, nal: &[u8], traits: &mut Traits) {
        let nal = RefNal::new(nal, &[], true);
        let Ok(header) = nal.header() else { return };
        let read = SliceHeader::from_bits(&self.starts.context, &mut nal.rbsp_bits(), header, None);
        if let Ok((slice, sps, pps)) = read {
            traits.intra = slice.slice_type.family == SliceFamily::I;
            traits.forgets = matches!(
                slice.dec_ref_pic_marking,
                Some(DecRefPicMarking::Adaptive(_))
            );
            self.still.note(&slice, sps, pps);
        }
    }

    fn take_sps(&mut self, nal: &[u8]) {
        let known = self.sps.as_ref().is_some_and(|(known, _)| known == nal);
        if known || nal.len() > PARAMETERS_BYTES_MAX {
            return;
        }
        let read = RefNal::new(nal, &[], true).rbsp_bits();
        if let Ok(sps) = SeqParameterSet::from_bits(read) {
            self.starts.take_sps(sps.clone());
            self.sps = Some((nal.to_vec(), sps));
            // Picture parameter sets refer to it, so they come again.
            self.pps.clear();
        }
    }

    fn take_pps(&mut self, nal: &[u8]) {
        let Some(id) = pps_id(nal).filter(|_| nal.len() <= PARAMETERS_BYTES_MAX) else {
            return;
        };
        if self.pps.iter().any(|pps| pps == nal) {
            return;
        }
        self.starts.take_pps(nal);
        match self.pps.iter().position(|pps| pps_id(pps) == Some(id)) {
            Some(at) => self.pps[at] = nal.to_vec(),
            None if self.pps.len() < PPS_MAX => self.pps.push(nal.to_vec()),
            None => {}
        }
    }
}

fn pps_id(nal: &[u8]) -> Option<u32> {
    let mut bits = RefNal::new(nal, &[], true).rbsp_bits();
    bits.read_ue("pic_parameter_set_id").ok()
}

/// This many recovery points in a row with which no browser can begin are no accident.
const REFUSED: u32 = 2;

/// Finds out with which pictures a browser can begin.
///
/// 1. With every IDR picture.
/// 2. With a recovery point (H.264, D.2.8) that is coded by itself, as encoders with open groups and television make them.
///    Browsers take it for a key frame, but their decoders fail if a later picture tells them to forget one that they
///    never had (8.2.5.4). So it counts only after a whole group of pictures that tells nothing to forget.
/// 3. With nothing else: where the picture is renewed column by column (intra refresh) there is no beginning.
#[derive(Debug, Default)]
pub struct Starts {
    context: Context,
    /// Whether nothing was to be forgotten since the last recovery point, if there was one.
    clean: Option<bool>,
    refused: u32,
}

/// The properties of a picture that matter here.
#[derive(Clone, Copy, Debug, Default)]
pub struct Traits {
    /// It is an IDR picture.
    pub idr: bool,
    /// A decoder that begins with it, or a little before, recovers.
    recovery: Option<RecoveryIn>,
    /// All of it is coded by itself.
    intra: bool,
    /// It tells decoders which pictures to forget.
    forgets: bool,
    /// Parameter sets come with it: its encoder takes it for a beginning.
    pub configures: bool,
}

/// After how many pictures.
type RecoveryIn = u32;

impl Starts {
    /// Takes a sequence parameter set, which slices refer to.
    pub fn take_sps(&mut self, sps: SeqParameterSet) {
        self.context.put_seq_param_set(sps);
    }

    /// Takes a picture parameter set.
    pub fn take_pps(&mut self, nal: &[u8]) {
        let bits = RefNal::new(nal, &[], true).rbsp_bits();
        if let Ok(pps) = PicParameterSet::from_bits(&self.context, bits) {
            self.context.put_pic_param_set(pps);
        }
    }

    /// Adds what supplemental information says of its picture.
    pub fn read_information(&self, nal: &[u8], traits: &mut Traits) {
        let mut scratch = Vec::new();
        let nal = RefNal::new(nal, &[], true);
        let mut reader = SeiReader::from_rbsp_bytes(nal.rbsp_bytes(), &mut scratch);
        while let Ok(Some(message)) = reader.next() {
            if message.payload_type == HeaderType::RecoveryPoint
                && let Ok(point) = RecoveryPoint::read(&message)
            {
                traits.recovery = Some(point.recovery_frame_cnt);
            }
        }
    }

    /// Takes the next picture; whether a browser can begin with it.
    pub fn note(&mut self, picture: Traits) -> bool {
        if !picture.idr && !picture.configures && picture.recovery.is_none() {
            self.clean = self.clean.map(|clean| clean && !picture.forgets);
            return false;
        }
        let clean = self.clean.replace(!picture.forgets) == Some(true);
        let begins = picture.idr || (clean && picture.intra && picture.recovery == Some(0));
        self.refused = if begins { 0 } else { self.refused + 1 };
        begins
    }

    /// Whether no beginning is to be expected.
    pub fn are_missing(&self) -> bool {
        self.refused >= REFUSED
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// 64 × 64, from the tests of x264's output: high profile, level 1.0.
    const SPS: &[u8] = &[
        0x67, 0x64, 0x00, 0x0a, 0xac, 0x72, 0x84, 0x44, 0x26, 0x84, 0x00, 0x00, 0x03, 0x00, 0x04,
        0x00, 0x00, 0x03, 0x00, 0xca, 0x3c, 0x48, 0x96, 0x11, 0x80,
    ];
    const PPS: &[u8] = &[0x68, 0xe8, 0x43, 0x8f, 0x13, 0x21, 0x30];

    fn stream(units: &[&[u8]]) -> Vec<u8> {
        let coded = units
            .iter()
            .flat_map(|unit| [&[0, 0, 0, 1], *unit].concat());
        coded.collect()
    }

    fn unit(payload: Vec<u8>, pts: u64) -> Unit {
        let at = Timestamps { pts, dts: pts };
        Unit { at, payload }
    }

    #[test]
    fn parameter_sets_configure_and_slices_make_pictures() {
        let mut pictures = Pictures::default();
        let idr: &[u8] = &[0x65, 0x88, 1, 2];
        let second: &[u8] = &[0x65, 0x40, 3, 4];
        let bytes = stream(&[&[9, 0xf0], SPS, PPS, &[6, 5, 1, 0, 0x80], idr, second]);
        let found = pictures.push(&unit(bytes, 3000)).unwrap();
        assert!(found.sync);
        // The information and both slices, each with its length.
        assert_eq!(found.payload.len(), 3 * 4 + 5 + 4 + 4);
        let config = pictures.config().unwrap();
        assert_eq!((config.width, config.height), (64, 64));
        assert_eq!(config.codec.to_lowercase(), "avc1.64000a");
        assert_eq!(config.pps, [PPS.to_vec()]);
        let bytes = stream(&[&[9, 0xf0], &[0x41, 0x9a, 7]]);
        let next = pictures.push(&unit(bytes, 6000)).unwrap();
        assert!(!next.sync && next.at.pts == 6000);
        assert_eq!(pictures.push(&unit(stream(&[&[9, 0xf0]]), 9000)), None);
    }

    proptest! {
        #[test]
        fn any_bytes_can_be_read(
            bytes in prop::collection::vec(prop_oneof![3 => Just(0u8), 1 => Just(1), 1 => Just(0x67), 1 => Just(0x68), 3 => any::<u8>()], 0..600),
        ) {
            let mut pictures = Pictures::default();
            pictures.push(&unit(bytes, 0));
            let _ = pictures.config();
        }

        #[test]
        fn units_come_apart_as_they_were_put_together(
            units in prop::collection::vec(prop::collection::vec(1u8.., 1..20), 1..10),
        ) {
            let slices: Vec<&[u8]> = units.iter().map(Vec::as_slice).collect();
            let bytes = stream(&slices);
            prop_assert_eq!(nal_units(&bytes).collect::<Vec<_>>(), slices);
        }
    }
}
