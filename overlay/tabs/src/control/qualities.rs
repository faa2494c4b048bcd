//! The placement of a tab among the qualities of a stream, whose rates are fixed.

use super::lines::HEADROOM;
use crate::stream::{AUDIO, Quality};

/// The qualities that a tab can get.
#[derive(Clone, Debug, Default)]
pub struct Qualities {
    /// With their rates in bits per second, the lowest first.
    pub offered: Vec<(Quality, u64)>,
    /// Whether audio alone would leave its viewer with nothing.
    pub is_muted: bool,
}

impl Qualities {
    /// The rate of the best one, in bytes per second.
    pub(crate) fn best_rate(&self) -> Option<f64> {
        self.offered.last().map(|it| it.1 as f64 / 8.0)
    }

    /// The viewer's choice, or else the best that a line of so many bytes per second carries. Video stays as long as it fits at all.
    pub(crate) fn place(&self, line: Option<f64>, pinned: Option<Quality>) -> Option<Quality> {
        let carries = |rate: u64, room: f64| line.is_none_or(|it| room * rate as f64 <= 8.0 * it);
        let mut videos = self.offered.iter().filter(|it| it.0 != AUDIO);
        let best = videos.clone().rfind(|it| carries(it.1, HEADROOM));
        let lowest = videos
            .next()
            .filter(|it| self.is_muted || carries(it.1, 1.0));
        let pinned = self.offered.iter().find(|it| Some(it.0) == pinned);
        Some(pinned.or(best).or(lowest).or(self.offered.first())?.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_gets_the_best_quality_that_it_carries_unless_its_viewer_chooses() {
        let place = |kbits: Option<u64>, is_muted, pinned| {
            let offered = vec![(AUDIO, 100_000), (360, 800_000), (720, 3_000_000)];
            Qualities { offered, is_muted }.place(kbits.map(|it| 125.0 * it as f64), pinned)
        };
        let lines = [None, Some(5000), Some(4000), Some(900), Some(700), Some(0)];
        let expected = |lowest| [720, 720, 360, 360, lowest, lowest].map(Some);
        assert_eq!(lines.map(|it| place(it, false, None)), expected(AUDIO));
        assert_eq!(lines.map(|it| place(it, true, None)), expected(360));
        assert_eq!(lines.map(|it| place(it, false, Some(9))), expected(AUDIO));
        for pinned in [Some(AUDIO), Some(720)] {
            assert_eq!(lines.map(|it| place(it, true, pinned)), [pinned; 6]);
        }
        assert_eq!(Qualities::default().place(None, Some(720)), None);
    }
}
