//! A root's side. It connects with all other roots, so that together they decode whatever else happens, and tells the source
//! which of them deliver. It checks each against the [draw](crate::network::draw), so that no source chooses its partners.

use super::Shared;
use crate::{
    base::{
        identity::PeerId,
        set::SlotSet,
        time::{Duration, Time},
    },
    context::links::LinkId,
    message::{Message, RootReport},
    network::draw::candidates_for_roots,
};

/// The source replaces a root after three reports that do not come.
const REPORT_EVERY: Duration = Duration::from_millis(500);
/// A root that gets no shard from the source for this long is none any more.
const LEASE: Duration = Duration::from_secs(10);

/// Empty unless this peer is a root.
#[derive(Default)]
pub(in crate::stream) struct Root {
    /// The slots whose shards the source sends it.
    pub slots: SlotSet,
    /// The root of each slot.
    pub(super) all: Vec<PeerId>,
    /// Those of them that no draw has confirmed since they were named. A root outlasts its draw.
    substitutes: Vec<PeerId>,
    source: Option<PeerId>,
    serial: u32,
    since: Time,
    report_at: Time,
}

impl Root {
    /// The source names the roots.
    pub fn assign(&mut self, shared: &Shared, serial: u32, all: Vec<PeerId>) {
        let own = (0..)
            .zip(&all)
            .filter(|(_, peer)| **peer == shared.context.me);
        let (slots, now): (SlotSet, _) = (own.map(|(slot, _)| slot).collect(), shared.now());
        *self = match slots.is_empty() {
            true => Root::default(),
            false => Root {
                slots,
                substitutes: self.unconfirmed(shared, &all),
                all,
                source: Some(shared.source),
                serial,
                since: now,
                report_at: now,
            },
        };
    }

    fn unconfirmed(&self, shared: &Shared, all: &[PeerId]) -> Vec<PeerId> {
        let drawn = candidates_for_roots(&shared.context.view, shared.source, all.len());
        let was_confirmed = |peer: &PeerId| self.all.contains(peer) && !self.is_substitute(*peer);
        let others = all
            .iter()
            .filter(|it| !drawn.contains(it) && !was_confirmed(it));
        others.copied().collect()
    }

    pub(super) fn is_substitute(&self, peer: PeerId) -> bool {
        self.substitutes.contains(&peer)
    }

    pub(super) fn contacts(&self) -> impl Iterator<Item = PeerId> {
        self.all.iter().copied().chain(self.source)
    }

    /// The slots whose shards a peer sends it as the source.
    pub(super) fn slots_from(&self, peer: PeerId) -> SlotSet {
        if self.source == Some(peer) {
            self.slots
        } else {
            SlotSet::EMPTY
        }
    }

    /// During a `shortage`, that says whether this peer waits.
    pub(super) fn report(
        &mut self,
        shared: &mut Shared,
        serves: impl Fn(LinkId) -> bool,
        shortage: Option<bool>,
    ) {
        let (now, links) = (shared.now(), &shared.context.links);
        if self.slots.is_empty() || now < self.report_at {
            return;
        }
        let is_fed = |link: &LinkId| {
            now < shared.links[*link]
                .delivered
                .unwrap_or_default()
                .max(self.since)
                + LEASE
        };
        let source = links.find(shared.source);
        let Some(source) = source.filter(is_fed) else {
            // Between shows the source tells it of each change.
            if shared.is_live() || !source.is_some_and(|it| links.connected(it)) {
                *self = Root::default();
            }
            return;
        };
        self.report_at = now + REPORT_EVERY;
        let mut report = RootReport {
            serial: self.serial,
            ..RootReport::default()
        };
        for (slot, link) in (0..)
            .zip(&self.all)
            .filter_map(|(slot, it)| Some((slot, links.find(*it)?)))
        {
            if serves(link) {
                report.served.insert(slot);
            } else if now < shared.links[link].avoid_until {
                report.failed.insert(slot);
            }
        }
        shared.context.signal(
            [source],
            &Message::RootReport {
                stream: shared.stream,
                report,
            },
        );
        if let Some(waits) = shortage {
            let stream = shared.stream;
            shared
                .context
                .signal([source], &Message::Shortage { stream, waits });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{
        base::identity::PeerId,
        context::PeerContext,
        io::Output,
        message::{Message, RootReport},
        network::{
            admission::Admission,
            draw::{Partnership, candidates_for_roots},
            genesis::{Genesis, Parameters},
            lineage::TERMS,
            view::View,
        },
        stream::{Stream, test_kit::viewer},
        test_kit::{genesis, id},
    };

    /// The source names these roots beside this peer.
    fn name(stream: &mut Stream, context: &mut PeerContext, others: &[PeerId]) {
        let source = context.links.find(id(0)).unwrap();
        let all = [context.me]
            .into_iter()
            .chain(others.iter().copied().cycle());
        let slots = context.view.parameters.n.min(20).into();
        let named = stream.on_roots(context, source, 1, all.take(slots).collect());
        assert_eq!(named, Ok(()));
        stream.act(context);
    }

    #[test]
    fn a_root_that_the_source_chooses_outside_the_draw_counts_as_a_guest() {
        let genesis = Genesis {
            rules: TERMS,
            admission: Admission::Open,
            ..genesis((0..500).map(id), Parameters::for_init())
        };
        let network = genesis.found().unwrap();
        let view = View::founding(&network, id(0)).unwrap();
        let order = candidates_for_roots(&view, id(0), 500);
        let me = *order.iter().find(|it| **it != id(0)).unwrap();
        let (mut stream, mut context) = viewer(&network, me);
        let partners = Vec::from_iter(context.partners.members());
        let is_stranger = |it: &PeerId| !partners.contains(it) && ![me, id(0)].contains(it);
        let roots = [
            order[..40].iter().copied().rfind(is_stranger),
            order[40..].iter().copied().find(is_stranger),
            (0..500)
                .map(id)
                .find(|it| !order.contains(it) && is_stranger(it)),
        ]
        .map(Option::unwrap);
        context.set_mesh([&roots[..], &[id(0)]].concat());
        name(&mut stream, &mut context, &roots);

        let links = roots.map(|it| context.links.find(it).unwrap());
        let (_, shared) = stream.forest(&mut context);
        let verdicts = links.map(|it| (shared.partnership(it).unwrap(), shared.leads_to_guest(it)));
        let (drawn, chosen) = ((Partnership::Root, false), (Partnership::Substitute, true));
        assert_eq!(verdicts, [drawn, chosen, chosen]);
    }

    #[test]
    fn a_source_tells_a_peer_that_reports_as_a_root_that_it_is_none() {
        let genesis = genesis((0..32).map(id), Parameters::for_peers(32));
        let (mut stream, mut context) = viewer(&genesis.found().unwrap(), id(0));
        context.set_mesh(vec![id(40)]);
        let link = context.links.find(id(40)).unwrap();
        context.links.connect(link);
        stream.on_root_report(&mut context, link, RootReport::default());
        let told = std::iter::from_fn(|| context.poll()).find_map(|output| match output {
            Output::Send { to, frame, .. } => Some((to, Message::decode(&frame).unwrap().0)),
            _ => None,
        });
        assert!(
            matches!(told, Some((to, Message::Roots { roots, .. })) if to == [id(40)] && roots.is_empty())
        );
    }

    #[test]
    fn a_closed_network_admits_a_distant_root_only_while_the_source_lists_it() {
        let genesis = genesis((0..32).map(id), Parameters::for_peers(32));
        let (mut stream, mut context) = viewer(&genesis.found().unwrap(), id(1));
        context.set_mesh(vec![id(0), id(40)]);
        let link = context.links.find(id(40)).unwrap();
        for (root, is_admitted) in [(id(40), true), (id(2), false)] {
            name(&mut stream, &mut context, &[root]);
            assert_eq!(stream.forest(&mut context).1.is_admitted(link), is_admitted);
        }
    }
}
