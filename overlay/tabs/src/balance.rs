//! Spreads tabs over the nodes of a channel.

/// The place of the node for a new tab, drawn by a random number in proportion to these spare uploads; 0 if all are full.
///
/// Reports are a second old, so always taking the emptiest node would send it a whole crowd.
pub fn choose(spare: &[u64], random: u64) -> usize {
    let sums = spare.iter().scan(0, |sum, it| {
        *sum += u128::from(*it);
        Some(*sum)
    });
    let drawn = u128::from(random) % sums.clone().last().unwrap_or(0).max(1);
    { sums }.position(|sum| drawn < sum).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_get_tabs_in_proportion_to_their_spare_upload() {
        assert_eq!(
            [0, 1, 2, 3, 4].map(|it| choose(&[0, 1, 0, 3], it)),
            [1, 3, 3, 3, 1]
        );
        assert_eq!(choose(&[0, 0], 7), 0);
    }
}
