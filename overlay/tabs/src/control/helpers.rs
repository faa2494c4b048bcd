//! Slow lines upload little, so the low rendition of a large audience would fall to the node. Strong relays of the top rendition
//! therefore run a second tab in the low one, which plays nothing.

use super::path::Path;
use crate::stream::Rendition;

/// A smaller audience has few enough slow lines for the node.
const AUDIENCE: usize = 100;
/// A helper gives eight streams at most, takes one, and cannot reach every tab.
const VIEWERS_EACH: usize = 4;
/// A relay that offers so many streams of the top rendition has upload left for the low one. Even among slow uplinks, some do.
const STRONG: f64 = 3.0;

/// Decides who helps. Those that do go on, so that their pairs last.
pub(super) fn choose(paths: &mut [Path]) {
    let slow = paths
        .iter()
        .filter(|it| {
            it.place.rendition == Some(Rendition::Low) && it.tab.is_some() && !it.is_helper
        })
        .count();
    let helping = paths.iter().filter(|it| it.place.helps).count();
    let wanted = slow.div_ceil(VIEWERS_EACH) * usize::from(paths.len() > AUDIENCE || helping > 0);
    let (mut kept, mut lacking) = (2 * wanted, wanted.saturating_sub(helping));
    for path in paths {
        let is_strong = path.is_carried && path.offered > STRONG * path.stream;
        let places = if path.place.helps {
            &mut kept
        } else {
            &mut lacking
        };
        path.place.helps = *places > 0
            && path.place.rendition == Some(Rendition::Top)
            && (path.place.helps && path.offered > 0.0 || is_strong);
        *places -= usize::from(path.place.helps);
    }
}
