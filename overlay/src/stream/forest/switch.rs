//! The switch between the coded push and the forest.
//!
//! * **choice**: the source uses a forest in a network that has an owner and [`LEAST_MEMBERS`], unless most of its peers are too old
//!   for that. It signs its choice: segments of a forest have a parity of 0, and no others do.
//! * **announcement**: the digest of the first such segment is flooded, since clusters no longer bring it.
//! * **anticipation**: between shows every peer applies the source's rule, so that it has parents when the next one begins.

use super::Forest;
use crate::{
    base::{digest::Header, time::Duration},
    context::{PeerContext, links::LinkId},
    message::EXTENSIONS,
    network::view::SegmentNumber,
    stream::{Stream, estimate::Estimate},
};

/// Fewer have too little choice. A forest ends below three quarters of this.
const LEAST_MEMBERS: usize = 16;
/// The timeouts of a forest are too short for longer segments.
const LONGEST_SEGMENT: Duration = Duration::from_millis(500);

impl Stream {
    /// Makes or anticipates the source's choice, unless a term is about to change the clusters.
    pub(in crate::stream) fn follow_network(&mut self, context: &PeerContext) {
        let is_told = !self.state.is_source(context)
            && (self.is_root() || self.state.rate.is_live(context.now));
        if !is_told && context.view.coming().is_none() {
            self.use_forest(context, self.suits_forest(context));
        }
    }

    /// Follows the source's choice in its newest segment.
    pub(in crate::stream) fn follow_source(&mut self, context: &PeerContext, header: &Header) {
        self.use_forest(context, header.parity == 0 && self.may_have_forest(context));
    }

    /// Floods the digest of a segment if the one before came by the coded push.
    pub(in crate::stream) fn announce_forest(
        &mut self,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        let parity = |number| Some(self.state.window.get(&number)?.signed()?.header.parity);
        if parity(number) == Some(0) && parity(number.wrapping_sub(1)) > Some(0) {
            let links: Vec<LinkId> = context.links.admitted().collect();
            self.state.give_list(context, number, &links);
        }
    }

    fn may_have_forest(&self, context: &PeerContext) -> bool {
        context.view.founding.owner().is_some() && context.may_visit && self.state.k < self.state.n
    }

    fn suits_forest(&self, context: &PeerContext) -> bool {
        let (least, sixths) = match self.forest {
            Some(_) => (LEAST_MEMBERS * 3 / 4, 4),
            None => (LEAST_MEMBERS, 3),
        };
        let (clusters, links) = (context.view.newest().clusters(), &context.links);
        let connected = (0..links.len()).filter(|it| links.connected(*it));
        let older = connected
            .clone()
            .filter(|it| !links.understands(*it, EXTENSIONS));
        self.may_have_forest(context)
            && context.view.parameters.segment() <= LONGEST_SEGMENT
            && clusters.map(|it| it.members().len()).sum::<usize>() >= least
            && older.clone().all(|it| links.peer(it) != self.state.source)
            && older.count() * 6 <= connected.count() * sixths
    }

    /// All subscriptions begin anew at a switch: their shards would come on other ways.
    pub(super) fn use_forest(&mut self, context: &PeerContext, is_wanted: bool) {
        if is_wanted == self.forest.is_some() {
            return;
        }
        self.forest = is_wanted.then(|| Box::new(Forest::new(context.now)));
        self.state.has_forest = is_wanted;
        (self.push.providers, self.push.subscribers) = Default::default();
        self.push.providers.begin(
            context.now,
            !is_wanted && context.newest().is_member(context.me),
        );
        self.completion = Stream::first_completion(is_wanted);
        self.review_now(context);
    }

    /// A guess of how long segments take. In a forest their shards come over different numbers of hops.
    pub(in crate::stream) fn first_completion(has_forest: bool) -> Estimate {
        let [guess, floor, ceiling] = if has_forest {
            [400, 300, 650]
        } else {
            [250, 40, 400]
        }
        .map(Duration::from_millis);
        Estimate::new(guess, floor, ceiling)
    }
}
