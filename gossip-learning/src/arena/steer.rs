//! Changes to an arena from outside: who attacks and how hard, and who sends to whom.

use super::{Algorithm, Arena, settings::SettingsError};
use crate::attack::Tactic;

/// Who sends to whom, where the caller says so.
#[derive(Clone)]
pub(super) struct Route {
    pub receivers: Vec<Vec<u32>>,
    pub senders: Vec<Vec<u32>>,
}

impl Arena {
    /// Makes exactly these peers Byzantine.
    ///
    /// # Errors
    /// When there is no such peer, they are more than half, or the settings name no attack.
    pub fn corrupt(&mut self, peers: &[u32]) -> Result<(), SettingsError> {
        let mut byzantine = vec![false; self.peers()];
        for peer in peers {
            let last = self.peers() - 1;
            let unknown = || SettingsError::of(format!("there are peers 0 to {last}, not {peer}"));
            *byzantine.get_mut(*peer as usize).ok_or_else(unknown)? = true;
        }
        let count = byzantine.iter().filter(|is| **is).count();
        if 2 * count > self.peers() {
            let problem = "at most half of the peers are Byzantine: name fewer";
            return Err(SettingsError::of(problem));
        }
        if count > 0 && self.settings.attack.is_none() {
            return Err(SettingsError::of(
                "Byzantine peers need an attack: name one",
            ));
        }
        self.settings.byzantine = count as f64 / self.peers() as f64;
        self.byzantine = byzantine;
        Ok(())
    }

    /// Sets the strength of the attack, in place of [the usual one](crate::attack::Attack::usual_strength). A stored arena forgets it.
    ///
    /// # Errors
    /// When the attack has no strength.
    pub fn set_attack_strength(&mut self, strength: f32) -> Result<(), SettingsError> {
        let tactic = self.tactic().ok_or("there is no attack: name one");
        let tactic = tactic.and_then(|tactic| tactic.with_strength(strength));
        self.tactic = Some(tactic.map_err(SettingsError::of)?);
        Ok(())
    }

    /// Sets the form of the settings' attack, and whether classic defences add a margin to f. A stored arena forgets both.
    pub(crate) fn refine(&mut self, tactic: Option<Tactic>, has_margin: bool) {
        self.tactic = tactic.filter(|tactic| Some(tactic.attack()) == self.settings.attack);
        self.has_margin = has_margin;
    }

    pub(super) fn tactic(&self) -> Option<Tactic> {
        self.tactic.or(self.settings.attack.map(Tactic::from))
    }

    /// From the next round on, lets each peer send to these `receivers`, in place of those that the sampler names. Edges are
    /// directed, and those of a peer to itself or to one that it has named before are left out. A stored arena forgets them.
    ///
    /// # Errors
    /// When there is no such peer, or peers do not gossip in rounds that all take together.
    pub fn route(&mut self, mut receivers: Vec<Vec<u32>>) -> Result<(), SettingsError> {
        let peers = self.peers();
        if !self.settings.takes_rounds_together() || self.options.algorithm != Algorithm::Gossip {
            return Err(SettingsError::of(
                "only gossip that merges by average takes receivers of your own",
            ));
        }
        if receivers.len() != peers {
            return Err(SettingsError::of(format!(
                "name the receivers of each of the {peers} peers"
            )));
        }
        let mut senders = vec![Vec::new(); peers];
        for (from, receivers) in (0u32..).zip(&mut receivers) {
            receivers.sort_unstable();
            receivers.dedup();
            receivers.retain(|to| *to != from);
            if let Some(to) = receivers.last().filter(|to| **to as usize >= peers) {
                let last = peers - 1;
                return Err(SettingsError::of(format!(
                    "peer {from} sends to {to}, and there are peers 0 to {last}"
                )));
            }
            (receivers.iter()).for_each(|to| senders[*to as usize].push(from));
        }
        self.route = Some(Route { receivers, senders });
        Ok(())
    }

    /// Tells the classic defences this share of Byzantine peers in place of the true one, in rounds that all peers take
    /// together. A stored arena forgets it.
    pub fn assume_byzantine(&mut self, share: f64) {
        self.assumed_byzantine = Some(share);
    }

    /// The share of Byzantine peers that classic defences assume in rounds taken together.
    pub(super) fn assumed_share(&self) -> f64 {
        self.assumed_byzantine.unwrap_or(self.settings.byzantine)
    }
}
