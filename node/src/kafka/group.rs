//! A consumer group: who is in it in which generation, and what its leader has assigned to each.

use super::wire::Code;
use bytes::Bytes;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const MEMBERS_MAX: usize = 64;

pub struct Member {
    /// The ways to assign that it knows, the best first, each with what it tells the leader.
    pub protocols: Vec<(String, Bytes)>,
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
            .find(|(name, _)| name == protocol)
            .map(|(_, metadata)| metadata)
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Generation {
    pub number: i32,
    pub protocol: String,
    /// The first one leads.
    pub members: Vec<(String, Bytes)>,
}

#[derive(Default)]
pub struct Group {
    members: BTreeMap<String, Member>,
    generation: Generation,
    /// Since when members join for the next one.
    rebalancing: Option<Instant>,
    assignments: Option<BTreeMap<String, Bytes>>,
}

impl Group {
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Drops members that are silent or late, and begins the next generation once all others have joined.
    pub fn pass(&mut self, now: Instant) {
        let before = self.members.len();
        let is_late = |member: &Member| {
            now > member.heard + member.session
                || self
                    .rebalancing
                    .is_some_and(|since| now > since + member.rebalance)
        };
        self.members
            .retain(|_, member| member.has_joined || !is_late(member));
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
                (
                    id.clone(),
                    member.metadata(&protocol).cloned().unwrap_or_default(),
                )
            });
            self.generation = Generation {
                number: self.generation.number.wrapping_add(1),
                members: members.collect(),
                protocol,
            };
            self.assignments = None;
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
            .map(|(name, _)| name)
            .find(is_known)
            .cloned()
    }

    pub fn join(&mut self, id: &str, is_new: bool, member: Member) -> Result<(), Code> {
        match is_new {
            true if self.members.len() >= MEMBERS_MAX => return Err(Code::GroupFull),
            false if !self.members.contains_key(id) => return Err(Code::UnknownMember),
            _ => self.common(id, &member).ok_or(Code::InconsistentProtocol)?,
        };
        self.rebalancing.get_or_insert(member.heard);
        self.members.insert(id.to_owned(), member);
        Ok(())
    }

    /// The generation for which a member has joined, once it has begun.
    pub fn joined(&self, id: &str) -> Result<Option<Generation>, Code> {
        let member = self.members.get(id).ok_or(Code::UnknownMember)?;
        Ok((!member.has_joined).then(|| self.generation.clone()))
    }

    /// A member's assignment, once the leader has brought all.
    pub fn sync(
        &mut self,
        id: &str,
        generation: i32,
        brought: &[(String, Bytes)],
        now: Instant,
    ) -> Result<Option<Bytes>, Code> {
        self.beat(id, generation, now)?;
        if self
            .generation
            .members
            .first()
            .is_some_and(|(leader, _)| leader == id)
        {
            self.assignments
                .get_or_insert_with(|| brought.iter().cloned().collect());
        }
        Ok(self
            .assignments
            .as_ref()
            .map(|all| all.get(id).cloned().unwrap_or_default()))
    }

    pub fn beat(&mut self, id: &str, generation: i32, now: Instant) -> Result<(), Code> {
        self.members.get_mut(id).ok_or(Code::UnknownMember)?.heard = now;
        match self.rebalancing {
            _ if generation != self.generation.number => Err(Code::IllegalGeneration),
            Some(_) => Err(Code::Rebalancing),
            None => Ok(()),
        }
    }

    /// Members of this generation may commit, up to its end; anybody else only while there are none.
    pub fn may_commit(&mut self, id: &str, generation: i32, now: Instant) -> Result<(), Code> {
        match self.beat(id, generation, now) {
            Err(code) if code == Code::Rebalancing || generation < 0 && self.is_empty() => Ok(()),
            result => result,
        }
    }

    pub fn leave(&mut self, id: &str, now: Instant) -> Result<(), Code> {
        self.members.remove(id).ok_or(Code::UnknownMember)?;
        self.rebalancing.get_or_insert(now);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_of_an_older_generation_commits_nothing() {
        let (mut group, now, session) = (Group::default(), Instant::now(), Duration::from_secs(10));
        let member = || Member {
            protocols: vec![("range".into(), Bytes::new())],
            session,
            rebalance: session,
            heard: now,
            has_joined: true,
        };
        for id in ["a", "b"] {
            group.join(id, true, member()).unwrap();
            group.pass(now);
        }
        assert_eq!(
            (group.joined("b"), group.beat("a", 1, now)),
            (Ok(None), Err(Code::Rebalancing))
        );
        assert_eq!(group.may_commit("a", 1, now), Ok(()));
        group.pass(now + 2 * session);
        for (id, generation, expected) in [
            ("a", 1, Err(Code::UnknownMember)),
            ("", -1, Err(Code::UnknownMember)),
            ("b", 1, Err(Code::IllegalGeneration)),
            ("b", 2, Ok(())),
        ] {
            assert_eq!(group.may_commit(id, generation, now), expected);
        }
    }
}
