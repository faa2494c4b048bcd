//! H.264, from NAL units with lengths (ISO/IEC 14496-15) to those with start codes (H.264, annex B).

const START_CODE: &[u8] = &[0, 0, 0, 1];
/// The types of NAL units (H.264, table 7-1).
const IDR: u8 = 5;
const SPS: u8 = 7;
const DELIMITER: u8 = 9;
/// Parameter sets are repeated with every keyframe, so their length is bounded.
const MAX_CONFIG_BYTES: usize = 4_096;

pub(super) struct Config {
    length_bytes: usize,
    /// With their start codes.
    parameter_sets: Vec<u8>,
}

impl Config {
    /// Reads an AVCDecoderConfigurationRecord up to its extension, which encoders often get wrong.
    pub fn read(bytes: &[u8]) -> Option<Config> {
        let ([.., lengths], mut rest) =
            bytes[..bytes.len().min(MAX_CONFIG_BYTES)].split_first_chunk::<5>()?;
        let mut parameter_sets = Vec::new();
        for count_mask in [0x1f, 0xff] {
            for _ in 0..rest.split_off_first()? & count_mask {
                parameter_sets.extend([START_CODE, take_unit(&mut rest, 2)?].concat());
            }
        }
        Some(Config {
            length_bytes: usize::from(lengths & 3) + 1,
            parameter_sets,
        })
    }

    /// A frame as MPEG-TS carries it, and whether it is a keyframe. Not all encoders mark those.
    pub fn annex_b(&self, mut bytes: &[u8], is_marked: bool) -> Option<(Vec<u8>, bool)> {
        let (mut units, mut types) = (Vec::with_capacity(bytes.len()), 0u32);
        while let Some(unit) = take_unit(&mut bytes, self.length_bytes) {
            if let Some(kind) = unit
                .first()
                .map(|it| it & 0x1f)
                .filter(|it| *it != DELIMITER)
            {
                types |= 1 << kind;
                units.extend_from_slice(START_CODE);
                units.extend_from_slice(unit);
            }
        }
        let has = |kind: u8| types & 1 << kind != 0;
        let is_keyframe = is_marked || has(IDR);
        let parameter_sets: &[u8] = if is_keyframe && !has(SPS) {
            &self.parameter_sets
        } else {
            &[]
        };
        let frame = [START_CODE, &[DELIMITER, 0xf0], parameter_sets, &units].concat();
        (!units.is_empty()).then_some((frame, is_keyframe))
    }
}

fn take_unit<'a>(bytes: &mut &'a [u8], length_bytes: usize) -> Option<&'a [u8]> {
    let length = bytes.split_off(..length_bytes)?.iter();
    bytes.split_off(..length.fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}
