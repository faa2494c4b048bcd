//! What a peer has to do with another in the forests.

use super::Stream;
use crate::{
    base::identity::PeerId,
    context::{PeerContext, links::LinkId},
    network::draw::Partnership,
};

/// What a peer has to do with a connected one in the forests of all streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Relation {
    /// The other peer.
    pub peer: PeerId,
    /// Why that is a partner, if it is one.
    pub partnership: Option<Partnership>,
    /// The shards of each segment that it sends as a parent.
    pub parent_shards: usize,
    /// The shards of each segment that it gets as a child.
    pub child_shards: usize,
}

impl Relation {
    pub(super) fn of(streams: &[Stream], context: &PeerContext, link: LinkId) -> Relation {
        let peer = context.links.peer(link);
        let mut relation = Relation {
            peer,
            partnership: context.partners.of(link),
            parent_shards: 0,
            child_shards: 0,
        };
        for stream in streams {
            let state = stream.state.links.get(link);
            let before = relation.partnership;
            relation.partnership = state.map_or(before, |it| it.partnership(before, context.now));
            let (parent, child) = stream.forest.shards_with(link, peer);
            relation.parent_shards += parent;
            relation.child_shards += child;
        }
        relation
    }
}
