//! A consumer group: who is in it in which generation, and what its leader has assigned to each.

use super::{
    errors::Code,
    messages::{JoinGroupRequestProtocol, JoinGroupResponseMember, SyncGroupRequestAssignment},
};
use bytes::Bytes;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const MEMBERS_MAX: usize = 64;

/// A member's id, and its instance id if it is a static member.
pub type Who<'a> = (&'a str, &'a Option<String>);

pub struct Member {
    pub instance: Option<String>,
    /// The ways to assign that it knows, the best first, each with what it tells the leader.
    pub protocols: Vec<JoinGroupRequestProtocol>,
    /// How long it may be silent, and how long it may take to join again.
    pub session: Duration,
    pub rebalance: Duration,
    pub heard: Instant,
    /// Whether it waits for the next generation.
    pub has_joined: bool,
}

impl Member {
    fn metadata(&self, protocol: &str) -> Option<&Bytes> {
        self.protocols
            .iter()
            .find(|known| known.name == protocol)
            .map(|known| &known.metadata)
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Generation {
    pub number: i32,
    pub protocol: String,
    pub members: Vec<JoinGroupResponseMember>,
}

impl Generation {
    pub fn leader(&self) -> &str {
        self.members.first().map_or("", |leader| &leader.member_id)
    }
}

#[derive(Default)]
pub struct Group {
    members: BTreeMap<String, Member>,
    /// The ids that were given out to members that have not joined yet, and until when they hold.
    expected: BTreeMap<String, Instant>,
    generation: Generation,
    /// Since when members join for the next one.
    rebalancing: Option<Instant>,
    /// When this one began.
    begun: Option<Instant>,
    assignments: Option<BTreeMap<String, Bytes>>,
}

impl Group {
    pub fn is_idle(&self) -> bool {
        self.members.is_empty() && self.expected.is_empty()
    }

    /// Drops members that are silent or late, and begins the next generation once all others have joined.
    pub fn pass(&mut self, now: Instant) {
        self.expected.retain(|_, until| now < *until);
        let before = self.members.len();
        let is_late = |id: &str, member: &Member| {
            let has_to_assign = self.assignments.is_none() && self.generation.leader() == id;
            let awaited = self.rebalancing.or(self.begun.filter(|_| has_to_assign));
            now > member.heard + member.session
                || awaited.is_some_and(|since| now > since + member.rebalance)
        };
        self.members
            .retain(|id, member| member.has_joined || !is_late(id, member));
        if self.members.len() < before {
            self.rebalancing.get_or_insert(now);
        }
        if self.members.values().all(|member| member.has_joined)
            && self.rebalancing.take().is_some()
        {
            let protocol = self
                .members
                .iter()
                .find_map(|(id, member)| self.common(id, member))
                .unwrap_or_default();
            let members = self.members.iter_mut().map(|(id, member)| {
                (member.has_joined, member.heard) = (false, now);
                JoinGroupResponseMember {
                    member_id: id.clone(),
                    group_instance_id: member.instance.clone(),
                    metadata: member.metadata(&protocol).cloned().unwrap_or_default(),
                }
            });
            self.generation = Generation {
                number: self.generation.number.wrapping_add(1),
                members: members.collect(),
                protocol,
            };
            (self.assignments, self.begun) = (None, Some(now));
        }
    }

    /// A member's best protocol that all others know.
    fn common(&self, id: &str, member: &Member) -> Option<String> {
        let is_known = |name: &&String| {
            self.members
                .iter()
                .all(|(other, it)| other == id || it.metadata(name).is_some())
        };
        member
            .protocols
            .iter()
            .map(|protocol| &protocol.name)
            .find(is_known)
            .cloned()
    }

    /// Tells a new member to join again with this id. So one that gives up and begins anew leaves no member behind.
    pub fn expect(&mut self, id: &str, member: &Member) -> Result<(), Code> {
        if self.expected.len() >= MEMBERS_MAX {
            self.expected.pop_first();
        }
        self.expected
            .insert(id.to_owned(), member.heard + member.session);
        Err(Code::MemberIdRequired)
    }

    /// Takes a member into the next generation. A static member that is new replaces its earlier self.
    pub fn join(&mut self, id: &str, is_new: bool, member: Member) -> Result<(), Code> {
        let is_new = is_new || self.expected.remove(id).is_some();
        let known = match is_new {
            true => self.id_of(&member.instance).map(str::to_owned),
            false => Some(self.find((id, &member.instance)).map(|_| id.to_owned())?),
        };
        if known.is_none() && self.members.len() >= MEMBERS_MAX {
            return Err(Code::GroupMaxSizeReached);
        }
        let known = known.as_deref().unwrap_or(id);
        self.common(known, &member)
            .ok_or(Code::InconsistentGroupProtocol)?;
        self.members.remove(known);
        self.rebalancing.get_or_insert(member.heard);
        self.members.insert(id.to_owned(), member);
        Ok(())
    }

    fn id_of(&self, instance: &Option<String>) -> Option<&str> {
        let mut all = self.members.iter().filter(|_| instance.is_some());
        all.find(|(_, member)| member.instance == *instance)
            .map(|(id, _)| id.as_str())
    }

    fn find(&mut self, (id, instance): Who) -> Result<&mut Member, Code> {
        if self.id_of(instance).is_some_and(|holder| holder != id) {
            return Err(Code::FencedInstanceId);
        }
        self.members.get_mut(id).ok_or(Code::UnknownMemberId)
    }

    /// The generation for which a member has joined, once it has begun.
    pub fn joined(&mut self, who: Who) -> Result<Option<Generation>, Code> {
        Ok((!self.find(who)?.has_joined).then(|| self.generation.clone()))
    }

    /// A member's assignment, once the leader has brought all.
    pub fn sync(
        &mut self,
        who: Who,
        generation: i32,
        brought: &[SyncGroupRequestAssignment],
        now: Instant,
    ) -> Result<Option<Bytes>, Code> {
        match self.beat(who, generation, now) {
            // It is still told what it had in this generation.
            Err(Code::RebalanceInProgress) if self.assignments.is_some() => {}
            heard => heard?,
        }
        if self.generation.leader() == who.0 {
            let brought = brought
                .iter()
                .map(|one| (one.member_id.clone(), one.assignment.clone()));
            self.assignments.get_or_insert_with(|| brought.collect());
        }
        Ok(self
            .assignments
            .as_ref()
            .map(|all| all.get(who.0).cloned().unwrap_or_default()))
    }

    pub fn beat(&mut self, who: Who, generation: i32, now: Instant) -> Result<(), Code> {
        self.find(who)?.heard = now;
        match self.rebalancing {
            _ if generation != self.generation.number => Err(Code::IllegalGeneration),
            Some(_) => Err(Code::RebalanceInProgress),
            None => Ok(()),
        }
    }

    /// Members of this generation may commit, from its assignment to its end; anybody else only while there are none.
    pub fn may_commit(&mut self, who: Who, generation: i32, now: Instant) -> Result<(), Code> {
        match self.beat(who, generation, now) {
            Err(code)
                if code == Code::RebalanceInProgress
                    || generation < 0 && self.members.is_empty() =>
            {
                Ok(())
            }
            Ok(()) if self.assignments.is_none() => Err(Code::RebalanceInProgress),
            result => result,
        }
    }

    /// Removes a member. A static one may be named by its instance id alone.
    pub fn leave(&mut self, (id, instance): Who, now: Instant) -> Result<(), Code> {
        if self.expected.remove(id).is_some() {
            return Ok(());
        }
        let id = self
            .id_of(instance)
            .filter(|_| id.is_empty())
            .unwrap_or(id)
            .to_owned();
        self.find((&id, instance))?;
        self.members.remove(&id);
        self.rebalancing.get_or_insert(now);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: Duration = Duration::from_secs(10);

    fn member(instance: Option<&str>, now: Instant) -> Member {
        Member {
            instance: instance.map(str::to_owned),
            protocols: vec![JoinGroupRequestProtocol::default()],
            session: SESSION,
            rebalance: SESSION,
            heard: now,
            has_joined: true,
        }
    }

    #[test]
    fn a_member_of_an_older_generation_commits_nothing() {
        let (mut group, now) = (Group::default(), Instant::now());
        for id in ["a", "b"] {
            group.join(id, true, member(None, now)).unwrap();
            group.pass(now);
        }
        assert_eq!(group.joined(("b", &None)), Ok(None));
        assert_eq!(
            group.beat(("a", &None), 1, now),
            Err(Code::RebalanceInProgress)
        );
        assert_eq!(group.may_commit(("a", &None), 1, now), Ok(()));
        group.pass(now + 2 * SESSION);
        assert_eq!(
            group.may_commit(("b", &None), 2, now),
            Err(Code::RebalanceInProgress)
        );
        group.sync(("b", &None), 2, &[], now).unwrap();
        for (id, generation, expected) in [
            ("a", 1, Err(Code::UnknownMemberId)),
            ("", -1, Err(Code::UnknownMemberId)),
            ("b", 1, Err(Code::IllegalGeneration)),
            ("b", 2, Ok(())),
        ] {
            assert_eq!(group.may_commit((id, &None), generation, now), expected);
        }
    }

    #[test]
    fn a_leader_that_never_assigns_is_dropped() {
        let (mut group, now) = (Group::default(), Instant::now());
        for id in ["a", "b"] {
            group.join(id, true, member(None, now)).unwrap();
        }
        group.pass(now);
        let late = now + 2 * SESSION;
        assert_eq!(group.beat(("a", &None), 1, late), Ok(()));
        assert_eq!(group.sync(("b", &None), 1, &[], late), Ok(None));
        group.pass(late);
        assert_eq!(
            group.beat(("a", &None), 1, late),
            Err(Code::UnknownMemberId)
        );
        assert_eq!(
            group.sync(("b", &None), 1, &[], late),
            Err(Code::RebalanceInProgress)
        );
    }

    #[test]
    fn a_static_member_replaces_and_fences_its_earlier_self() {
        let (mut group, now, instance) = (Group::default(), Instant::now(), Some("one".to_owned()));
        for id in ["old", "new"] {
            group.join(id, true, member(Some("one"), now)).unwrap();
            group.pass(now);
        }
        assert_eq!(
            group
                .joined(("new", &instance))
                .unwrap()
                .unwrap()
                .members
                .len(),
            1
        );
        assert_eq!(
            group.beat(("old", &instance), 2, now),
            Err(Code::FencedInstanceId)
        );
        assert_eq!(group.leave(("", &instance), now), Ok(()));
        assert!(group.is_idle());
    }

    #[test]
    fn an_id_that_was_given_out_holds_up_nobody_and_expires() {
        let (mut group, now) = (Group::default(), Instant::now());
        for id in ["a", "b"] {
            assert_eq!(
                group.expect(id, &member(None, now)),
                Err(Code::MemberIdRequired)
            );
        }
        group.join("a", false, member(None, now)).unwrap();
        group.pass(now + SESSION);
        assert!(group.joined(("a", &None)).unwrap().is_some());
        assert_eq!(
            group.join("b", false, member(None, now)),
            Err(Code::UnknownMemberId)
        );
    }
}
