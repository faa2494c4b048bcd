//! Drives the [rate control](hamlet_tabs::adaptive) of a channel.

use crate::{channel::Switch, streaming::Streaming};
use hamlet_peer::driver::PeerStatus;
use hamlet_tabs::adaptive::{RateControl, StreamRateControl};

#[derive(Default)]
pub(super) struct Adapting {
    control: Option<RateControl>,
    for_nodes: Option<StreamRateControl>,
    /// The lower rate that tabs and players were last planned with.
    lowered: Option<u64>,
}

impl Adapting {
    pub fn is_lowered(&self) -> bool {
        self.lowered.is_some()
    }

    /// Chooses the rate of the stream itself. A recording would get that too, so none is lowered while one runs.
    pub fn update_for_nodes(&mut self, streaming: &Streaming, peer: &PeerStatus) -> Option<()> {
        let (channel, lowering) = (streaming.channel()?, streaming.publisher().lowering()?);
        let floor = streaming.adaptive()?.settings.floor_bits_per_s;
        let may_lower = channel.is_on(Switch::AdaptiveRate) && !channel.is_on(Switch::Recording);
        let new = || StreamRateControl::new(floor);
        self.for_nodes = may_lower.then(|| self.for_nodes.take().unwrap_or_else(new));
        let carried = (peer.receptions.get(&channel.stream())).and_then(|it| it.carried_percent);
        // Tabs and players get the lowered stream too, so nodes decide only if they are over a third of the audience.
        let nodes = peer.links.iter().filter(|it| it.connected).count();
        let others = streaming.tabs().supply().audience() + streaming.tickets().players();
        let carried = carried.filter(|_| 2 * nodes > others);
        let control = self.for_nodes.as_mut().zip(lowering.own_bits_per_s());
        let (now, sent) = (streaming.tabs().now(), lowering.lowered());
        let wanted = control.and_then(|(it, own)| it.update(now, carried, own, sent));
        lowering.want(
            wanted,
            self.for_nodes
                .as_ref()
                .is_some_and(StreamRateControl::is_on_trial),
        );
        Some(())
    }

    /// Chooses the rate for tabs and players. The hub has just been told of this upload for players.
    pub fn update(&mut self, streaming: &Streaming, for_players: u64) -> Option<()> {
        let (channel, adaptive) = (streaming.channel()?, streaming.adaptive()?);
        let (tickets, tabs) = (streaming.tickets(), streaming.tabs());
        let (players, planned) = tickets.paths_of_players();
        tabs.note_players(players, planned);
        let own = tickets.own_rate(channel.stream());
        let (floor, of_tabs) = (adaptive.settings.floor_bits_per_s, tabs.supply());
        // Nobody's rate falls for a player that would not fit into an upload limit even so.
        let (room, admitted) = (tickets.room().bits_per_s, tickets.players());
        let would_fit =
            room.is_none_or(|it| it / (of_tabs.audience() + admitted + 1) as u64 >= floor);
        let waiting = usize::from(tickets.players_wait() && would_fit);
        let supply = of_tabs.and_players(admitted, for_players, waiting);
        let supply = match room.filter(|_| admitted + waiting > 0 || tickets.has_visitors()) {
            Some(room) => supply.within(room, for_players + tabs.summary().load_bits_per_s),
            None => supply,
        };
        let new = || RateControl::new(floor);
        self.control = channel
            .is_on(Switch::AdaptiveRate)
            .then(|| self.control.take().unwrap_or_else(new));
        let wanted = (self.control.as_mut()).and_then(|it| it.update(tabs.now(), &supply, own));
        let (lowered, adapts) = (adaptive.lowered(), self.control.is_some());
        // The room that the floor makes shows only in the next update.
        let can_lower =
            adapts && self.lowered != Some(floor) && adaptive.settings.lowering.unmet().is_none();
        tickets.note_adapting(adapts, can_lower && would_fit);
        let is_on_trial = self
            .control
            .as_ref()
            .is_some_and(|it| it.is_on_trial(tabs.now()));
        if adaptive.settings.lowering.want(wanted, is_on_trial)
            && wanted.is_some()
            && lowered.is_none()
        {
            tabs.expect_lower_rate();
        }
        if std::mem::replace(&mut self.lowered, lowered) != lowered {
            tabs.note_rate(lowered.unwrap_or(own), lowered.is_some());
            tickets.note_lowered(channel.stream(), lowered);
        }
        Some(())
    }
}
