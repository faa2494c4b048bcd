//! Log lines about what happens to the peer.

use hamlet_overlay::{
    base::identity::PeerId, cluster::Agreed, io::Event, network::lineage::NEWEST_PROTOCOL,
};
use hamlet_peer::driver::PeerHandle;
use tokio::sync::broadcast::error::RecvError;
use tracing::{debug, error, info, warn};

/// Logs what happens to the peer.
pub(super) fn log_events(handle: &PeerHandle, closed: bool) {
    let (mut events, me) = (handle.events(), handle.id());
    hamlet_base::tasks::spawn_vital("the log of events", async move {
        // The line about a term says whether the peer has a place in it.
        let mut has_term = false;
        let mut left_out = None;
        let mut had_place = false;
        loop {
            match events.recv().await {
                Ok((_, Event::Stopped { stream, why })) => {
                    warn!(
                        stream,
                        ?why,
                        "the stream has ended for good: its source broke the rules"
                    );
                }
                Ok((_, Event::Skipped { stream, segment })) => {
                    let before = left_out.replace((stream, segment));
                    // One line for a run of them.
                    if before != segment.checked_sub(1).map(|last| (stream, last)) {
                        info!(
                            stream,
                            segment, "segments missed from this one on: they arrived too late"
                        );
                    }
                }
                Ok((_, Event::Withholder(peer))) => {
                    info!(%peer, "a member relays nothing, and is left out of the rosters for ten minutes");
                }
                Ok((_, Event::Term(roster))) => {
                    has_term = true;
                    let (term, members) = (roster.number(), roster.members().len());
                    let placed = roster.members().any(|member| member == me);
                    had_place |= placed;
                    match roster.banned().contains(&me) {
                        true => warn!(term, "the network's owner has banned this peer's key"),
                        false => info!(
                            term,
                            members,
                            placed,
                            "a new term begins: {}",
                            roster.reason()
                        ),
                    }
                }
                Ok((_, Event::Agreed(Agreed::Began(0) | Agreed::PutOut(0)))) if has_term => {}
                Ok((_, Event::Agreed(Agreed::Began(epoch)))) => {
                    had_place = true;
                    info!(epoch, "member of the cluster in this epoch");
                }
                Ok((_, Event::Agreed(Agreed::Moved(cluster)))) => {
                    info!(cluster, "moved to another cluster");
                }
                Ok((_, Event::Agreed(Agreed::PutOut(epoch)))) => match closed {
                    true => warn!(
                        epoch,
                        "this peer has been removed from its cluster; operators can add it again with `hamlet member add`"
                    ),
                    false if !had_place => {
                        info!(
                            epoch,
                            "this peer is a guest; unless it only watches, it asks for a place"
                        )
                    }
                    false => info!(
                        epoch,
                        "this peer has lost its place in the cluster; unless it is leaving, it asks for another one"
                    ),
                },
                Ok((_, Event::Agreed(Agreed::Failed(epoch, error)))) => {
                    error!(epoch, %error, "this peer cannot take part in its cluster's new epoch");
                }
                Ok((_, Event::Agreed(Agreed::Proved(member)))) => {
                    warn!(%member, "a member of this cluster provably contradicted itself in agreement");
                }
                Ok((_, Event::Agreed(Agreed::Asynchrony { view, absent }))) => {
                    let absent: Vec<String> = absent.iter().map(PeerId::to_string).collect();
                    warn!(
                        view,
                        ?absent,
                        "more members of this cluster are silent than may be faulty: messages are delayed, or slower than the genesis \
                         assumes. Decisions made meanwhile may not hold"
                    );
                }
                Ok((_, Event::Agreed(Agreed::Forked))) => {
                    error!(
                        "more members of this cluster are faulty than it tolerates: do not rely on its log"
                    );
                }
                Ok((_, Event::Agreed(Agreed::Outdated(rules)))) => {
                    error!(
                        "this peer's cluster now uses protocol version {rules}, and this program knows versions up to {NEWEST_PROTOCOL}: the peer still relays, but \
                         has lost its place. Install a newer version of hamlet and restart the node"
                    );
                }
                Ok((_, event)) => debug!(?event),
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return,
            }
        }
    });
}
