//! AAC, from raw frames to those with ADTS headers (ISO/IEC 13818-7, 6.2).

/// The object types of HE-AAC. ADTS names only their core, and decoders find the rest in the frames.
const SBR: u8 = 5;
const PARAMETRIC_STEREO: u8 = 29;
const HEADER_BYTES: usize = 7;
const MAX_FRAME_BYTES: usize = (1 << 13) - 1;

pub(super) struct Config {
    object_type: u8,
    frequency_index: u8,
    channels: u8,
}

impl Config {
    /// Reads an AudioSpecificConfig (ISO/IEC 14496-3, 1.6.2.1), if an ADTS header can say the same.
    pub fn read(bytes: &[u8]) -> Option<Config> {
        let mut bits = bytes
            .iter()
            .flat_map(|byte| (0..8).rev().map(move |at| byte >> at & 1));
        let mut read =
            |count: u8| (0..count).try_fold(0, |sum: u8, _| Some(sum << 1 | bits.next()?));
        let (mut object_type, frequency_index, channels) = (read(5)?, read(4)?, read(4)?);
        if matches!(object_type, SBR | PARAMETRIC_STEREO) {
            read(4).filter(|extension_index| *extension_index <= 12)?;
            object_type = read(5)?;
        }
        let fits = matches!(
            (object_type, frequency_index, channels),
            (1..=4, 0..=12, 1..=7)
        );
        fits.then_some(Config {
            object_type,
            frequency_index,
            channels,
        })
    }

    pub fn with_adts(&self, frame: &[u8]) -> Option<Vec<u8>> {
        let length = HEADER_BYTES + frame.len();
        let header: [u8; HEADER_BYTES] = [
            0xff,
            0xf1,
            (self.object_type - 1) << 6 | self.frequency_index << 2 | self.channels >> 2,
            self.channels << 6 | (length >> 11) as u8,
            (length >> 3) as u8,
            (length << 5) as u8 | 0x1f,
            0xfc,
        ];
        (!frame.is_empty() && length <= MAX_FRAME_BYTES).then(|| [&header, frame].concat())
    }
}
