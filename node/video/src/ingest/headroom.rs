//! Keeps a channel's certified rate above that of its source.
//!
//! Relays let a burst of ten seconds pass. So the rate is raised as soon as the source comes near it, and the amendment is in force before
//! a segment has to be dropped.

use super::certificate;
use hamlet_base::diagnosis::{Diagnoses, Diagnosis, Reason};
use hamlet_overlay::network::{
    genesis::{Network, Publisher},
    roster::amendment::Amendment,
};
use hamlet_peer::{config::Rate, driver::PeerHandle};
use std::{collections::VecDeque, time::Duration};
use tokio::time::{Instant, timeout};
use tracing::info;

/// The source's rate is its mean over this time.
const WINDOW: Duration = Duration::from_secs(2);
/// How long a term may take to begin: well over the 6 s that an owner needs after its start.
const TERM_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the diagnosis outlasts the excess.
const LATELY: Duration = Duration::from_secs(10);

pub(super) struct Headroom<'a> {
    handle: &'a PeerHandle,
    diagnoses: &'a Diagnoses,
    /// When the latest segments were cut, and their bits.
    recent: VecDeque<(Instant, u64)>,
    /// The highest rate that was asked for, and when.
    asked: Option<(Rate, Instant)>,
}

impl<'a> Headroom<'a> {
    pub fn new(handle: &'a PeerHandle, diagnoses: &'a Diagnoses) -> Headroom<'a> {
        Headroom {
            handle,
            diagnoses,
            recent: VecDeque::new(),
            asked: None,
        }
    }

    /// Takes note of the source's next segment.
    pub async fn note(&mut self, bytes: usize) {
        let now = Instant::now();
        self.recent.retain(|(at, _)| now < *at + WINDOW);
        self.recent.push_back((now, 8 * bytes as u64));
        let bits_per_s = self.recent.iter().map(|it| it.1).sum::<u64>() / WINDOW.as_secs();
        self.make_room(Rate { bits_per_s }).await;
    }

    /// Has the certified rate raised if a source of this rate comes near it, or says that it cannot be.
    pub async fn make_room(&mut self, needed: Rate) {
        let network = self.handle.network();
        let Some(certified) = certificate::rate(&network, self.handle.id()) else {
            return;
        };
        let coming = self.coming().map_or(certified, |it| it.max(certified));
        let most = self.most(&network).unwrap_or(certified);
        let wanted = doubled(coming, needed).min(most);
        if wanted > coming {
            let amendment = Amendment::Certify(Publisher {
                stream: self.handle.id(),
                max_bits_per_s: wanted.bits_per_s,
            });
            if let Ok(Ok(_)) = self.handle.amend(amendment).await {
                info!("the source needs more, so the channel's rate is raised to {wanted}/s");
                self.asked = Some((wanted, Instant::now()));
            }
        }
        let limit = self.coming().map_or(certified, |it| it.max(certified));
        if needed.bits_per_s / 11 > limit.bits_per_s / 10 {
            self.diagnoses
                .raise_for(LATELY, over_rate(&network, needed, limit));
        }
    }

    /// Waits for the rate that was asked for. Returns whether one was on its way and is in force now.
    pub async fn raised(&mut self) -> bool {
        let Some(asked) = self.coming() else {
            return false;
        };
        let (me, mut terms) = (self.handle.id(), self.handle.terms());
        let raised = terms.wait_for(|it| certificate::rate(it, me) >= Some(asked));
        let is_raised = matches!(timeout(TERM_TIMEOUT, raised).await, Ok(Ok(_)));
        self.asked = None;
        is_raised
    }

    fn coming(&self) -> Option<Rate> {
        let asked = self.asked.filter(|(_, at)| at.elapsed() < TERM_TIMEOUT);
        asked.map(|(rate, _)| rate)
    }

    /// What the other publishers leave of the genesis's total, if this peer is the owner.
    fn most(&self, network: &Network) -> Option<Rate> {
        let me = network.owner().filter(|it| *it == self.handle.id())?;
        let others = network.publishers().iter().filter(|it| it.stream != me);
        let taken: u64 = others.map(|it| it.max_bits_per_s).sum();
        let bits_per_s = network.parameters().total_bits_per_s.saturating_sub(taken);
        Some(Rate { bits_per_s })
    }
}

/// A rate, doubled until the `needed` one takes at most nine tenths of it.
fn doubled(mut rate: Rate, needed: Rate) -> Rate {
    while rate.bits_per_s / 10 < needed.bits_per_s / 9 && rate.bits_per_s < u64::MAX {
        rate.bits_per_s = rate.bits_per_s.saturating_mul(2);
    }
    rate
}

fn over_rate(network: &Network, needed: Rate, limit: Rate) -> Diagnosis {
    let why = match network.owner() {
        Some(_) => "its rate cannot be raised further",
        None => "its network has no owner that could raise that",
    };
    let needed = needed.bits_per_s as f64 / 1e6;
    Diagnosis::new(
        Reason::OverRate,
        format!(
            "the source sends {needed:.1} Mbit/s, this channel may publish {limit}/s, and {why}: parts of the show and of its recording will be missing"
        ),
        format!("set the encoder's bit rate below {limit}/s"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_doubled_until_it_has_a_tenth_to_spare() {
        let mbit = |it: u64| Rate {
            bits_per_s: it.saturating_mul(1_000_000),
        };
        for (needed, raised) in [(0, 20), (18, 20), (19, 40), (50, 80), (u64::MAX, u64::MAX)] {
            assert_eq!(doubled(mbit(20), mbit(needed)), mbit(raised));
        }
    }
}
