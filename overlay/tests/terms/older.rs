//! Networks from before terms, and closed ones, go on as they were.

use crate::show::{OWNER, Show, key, seconds};
use hamlet_overlay::{
    io::Refusal,
    message::Message,
    network::{
        admission::Admission,
        lineage::{RAISED_LIMITS, TERMS},
        roster::amendment::{AmendError, Amendment},
    },
};

#[test]
fn older_versions_and_closed_networks_have_no_owner_and_only_closed_ones_upgrade() {
    for (rules, admission) in [
        (0, Admission::Open),
        (1, Admission::Open),
        (1, Admission::Closed),
        (TERMS, Admission::Closed),
    ] {
        let is_open = admission == Admission::Open;
        let mut show = Show::found(rules, admission, 4);
        (0..4 + u8::from(is_open)).for_each(|number| show.start(key(number)));
        let now = show.now;
        show.publish(now + seconds(1), 600);
        show.run_for(seconds(45));
        show.assert_recovers(seconds(10));
        let rules = if is_open { rules } else { RAISED_LIMITS };
        assert!(
            show.peers
                .values()
                .all(|peer| peer.state().unwrap().rules() == rules)
        );
        assert_eq!(show.network.owner(), None);
        let refusal = show
            .peers
            .get_mut(&OWNER)
            .unwrap()
            .amend(Amendment::Ban(key(1)));
        assert_eq!(refusal, Err(AmendError::NoOwner));

        let (call, roster) = (show.call_by(OWNER), show.roster_by(OWNER, &[OWNER]));
        show.course.refused.clear();
        show.inject(OWNER, key(1), Message::RollCall(call).frame());
        show.inject(OWNER, key(1), Message::Term(roster.term()).frame());
        assert_eq!(show.course.refused, [(OWNER, Refusal::NotOwed); 2]);
        show.run_for(seconds(1));
        assert_eq!(show.course.sent.len(), 0);
    }
}
