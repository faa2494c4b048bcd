//! Requests of consumer groups. A group lives in this node's memory; its offsets are cursors in the log.

use super::{
    brokers::Brokers,
    group::{Group, Member},
    wire::{ByTopic, Code, Reader, Writer, only},
};
use crate::topics::{Topics, json::new_mark};
use hamlet_overlay::topic::{Action, Cursor, Move, is_name};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};
use tokio::time::{sleep, sleep_until};

const GROUPS_MAX: usize = 256;
/// The longest time-outs of a member, in milliseconds.
const TIMEOUT_MS_MAX: i32 = 1_800_000;
/// How often a request that waits for others looks.
const LOOK: Duration = Duration::from_millis(25);
/// Each commit costs the cluster an order.
const COMMIT_EVERY: Duration = Duration::from_secs(1);
const LOADING: Code = Code::CoordinatorLoading;

/// When a group may commit next. It is held during a commit, so that the next generation begins behind that.
type Turn = Arc<tokio::sync::Mutex<Instant>>;

pub struct Coordinator {
    topics: Topics,
    brokers: Arc<Brokers>,
    groups: Mutex<BTreeMap<String, (Group, Turn)>>,
}

impl Coordinator {
    pub fn new(topics: Topics, brokers: Arc<Brokers>) -> Coordinator {
        Coordinator {
            topics,
            brokers,
            groups: Mutex::default(),
        }
    }

    fn with<T>(
        &self,
        name: &str,
        act: impl FnOnce(&mut Group, &Turn) -> Result<T, Code>,
    ) -> Result<T, Code> {
        let (mut groups, now) = (
            self.groups.lock().unwrap_or_else(PoisonError::into_inner),
            Instant::now(),
        );
        if !self.brokers.leads() {
            groups.clear();
            return Err(Code::NotCoordinator);
        }
        groups.retain(|_, (group, turn)| {
            group.pass(now);
            !group.is_empty()
                || Arc::strong_count(turn) > 1
                || turn.try_lock().is_ok_and(|next| *next > now)
        });
        if !is_name(name) {
            return Err(Code::InvalidGroup);
        }
        if groups.len() >= GROUPS_MAX && !groups.contains_key(name) {
            return Err(Code::GroupFull);
        }
        let (group, turn) = groups
            .entry(name.to_owned())
            .or_insert_with(|| (Group::default(), Arc::new(now.into())));
        act(group, turn)
    }

    async fn until<T>(
        &self,
        name: &str,
        look: impl Fn(&mut Group) -> Result<Option<T>, Code>,
    ) -> Result<T, Code> {
        loop {
            match self.with(name, |group, _| look(group))? {
                Some(found) => return Ok(found),
                None => sleep(LOOK).await,
            }
        }
    }

    pub async fn join(&self, mut from: Reader) -> Option<Writer> {
        let (name, session) = (from.text()?, from.i32()?);
        let rebalance = if from.version >= 1 {
            from.i32()?
        } else {
            session
        };
        let (given, _instance, _kind) = (from.text()?, from.skip_text(5)?, from.text()?);
        let protocols = from.array(|it| Some((it.text()?, it.bytes()?)))?;
        let id = if given.is_empty() {
            format!("member-{}", new_mark().ok()?)
        } else {
            given.clone()
        };
        let joined = async {
            (1..=TIMEOUT_MS_MAX)
                .contains(&session)
                .then_some(())
                .ok_or(Code::InvalidSessionTimeout)?;
            let [session, rebalance] = [session, rebalance]
                .map(|ms| Duration::from_millis(ms.clamp(0, TIMEOUT_MS_MAX) as u64));
            let member = Member {
                protocols,
                session,
                rebalance,
                heard: Instant::now(),
                has_joined: true,
            };
            self.with(&name, |group, _| group.join(&id, given.is_empty(), member))?;
            self.until(&name, |group| group.joined(&id)).await
        };
        let (joined, mut to) = (joined.await, from.answer(2));
        to.code(&joined);
        let generation = joined.unwrap_or_default();
        let leader = generation.members.first().map_or("", |(leader, _)| leader);
        let members = if leader == id {
            &generation.members[..]
        } else {
            &[]
        };
        to.i32(generation.number)
            .text(&generation.protocol)
            .text(leader)
            .text(&id)
            .count(members.len());
        for (id, metadata) in members {
            to.text(id).since(5).no_text().bytes(metadata);
        }
        Some(to)
    }

    pub async fn sync(&self, mut from: Reader) -> Option<Writer> {
        let (name, generation, id, _instance) =
            (from.text()?, from.i32()?, from.text()?, from.skip_text(3)?);
        let brought = from.array(|it| Some((it.text()?, it.bytes()?)))?;
        let assigned = self
            .until(&name, |group| {
                group.sync(&id, generation, &brought, Instant::now())
            })
            .await;
        let mut to = from.answer(1);
        to.code(&assigned).bytes(&assigned.unwrap_or_default());
        Some(to)
    }

    pub fn heartbeat(&self, mut from: Reader) -> Option<Writer> {
        let (name, generation, id, mut to) =
            (from.text()?, from.i32()?, from.text()?, from.answer(1));
        to.code(&self.with(&name, |group, _| {
            group.beat(&id, generation, Instant::now())
        }));
        Some(to)
    }

    pub fn leave(&self, mut from: Reader) -> Option<Writer> {
        let (name, mut to) = (from.text()?, from.answer(1));
        let leave = |id: &str| self.with(&name, |group, _| group.leave(id, Instant::now()));
        if from.version < 3 {
            to.code(&leave(&from.text()?));
            return Some(to);
        }
        let members = from.array(|it| Some((it.text()?, it.text()?)))?;
        to.code(&Ok(())).count(members.len());
        for (id, _instance) in members {
            to.text(&id).no_text().code(&leave(&id));
        }
        Some(to)
    }

    pub async fn commit(&self, mut from: Reader) -> Option<Writer> {
        let name = from.text()?;
        let (generation, id) = if from.version >= 1 {
            (from.i32()?, from.text()?)
        } else {
            (-1, String::new())
        };
        let (_instance, _retention) = (
            from.skip_text(7)?,
            from.skip(2, if from.version <= 4 { 8 } else { 0 })?,
        );
        let offsets = from.by_topic(|it| {
            let (offset, _leader_epoch) = (it.i64()?, it.skip(6, 4)?);
            let (_time, _metadata) = (it.take(if it.version == 1 { 8 } else { 0 })?, it.text()?);
            Some(offset)
        })?;
        let (moved, mut to) = (
            self.move_cursors(&name, &id, generation, &offsets).await,
            from.answer(3),
        );
        to.count(offsets.len());
        for (topic, partitions) in offsets {
            to.text(&topic).count(partitions.len());
            for (partition, _) in partitions {
                to.i32(partition).code(&moved);
            }
        }
        Some(to)
    }

    async fn move_cursors(
        &self,
        name: &str,
        id: &str,
        generation: i32,
        offsets: &ByTopic<i64>,
    ) -> Result<(), Code> {
        let mut turn = self
            .with(name, |_, turn| Ok(turn.clone()))?
            .lock_owned()
            .await;
        self.with(name, |group, _| {
            group.may_commit(id, generation, Instant::now())
        })?;
        let (cursors, mut moves) = (self.cursors(name)?, Vec::new());
        for (topic, partitions) in offsets {
            for &(partition, offset) in partitions {
                let offset = only(partition)
                    .and(u64::try_from(offset).map_err(|_| Code::OffsetOutOfRange))?;
                let to = Cursor {
                    offset,
                    mark: new_mark().map_err(|_| Code::Unknown)?,
                };
                if cursors.get(topic) != Some(&offset) {
                    moves.push(Action::Move(Move {
                        topic: topic.clone(),
                        name: name.to_owned(),
                        from: None,
                        to,
                    }));
                }
            }
        }
        if !moves.is_empty() {
            sleep_until((*turn).into()).await;
            *turn = Instant::now() + COMMIT_EVERY;
            self.topics
                .write(moves)
                .await
                .map_err(|error| Code::of(error, LOADING))?;
        }
        Ok(())
    }

    /// A group's offsets by topic.
    fn cursors(&self, name: &str) -> Result<BTreeMap<String, u64>, Code> {
        let view = self
            .topics
            .view()
            .map_err(|error| Code::of(error, LOADING))?;
        let topics = view.standing.as_ref().ok_or(LOADING)?.ledger.topics.iter();
        Ok(topics
            .filter_map(|(topic, state)| Some((topic.clone(), state.cursors.get(name)?.offset)))
            .collect())
    }

    pub async fn committed(&self, mut from: Reader) -> Option<Writer> {
        let (name, wants_all, mut asked) =
            (from.text()?, from.is_null(), from.by_topic(|_| Some(()))?);
        let cursors = async {
            let _turn = self
                .with(&name, |_, turn| Ok(turn.clone()))?
                .lock_owned()
                .await;
            self.cursors(&name)
        };
        let (cursors, mut to) = (cursors.await, from.answer(3));
        if wants_all {
            asked.extend(
                cursors
                    .iter()
                    .flatten()
                    .map(|(topic, _)| (topic.clone(), vec![(0, ())])),
            );
        }
        to.count(asked.len());
        for (topic, partitions) in asked {
            to.text(&topic).count(partitions.len());
            for (partition, ()) in partitions {
                let offset = cursors
                    .iter()
                    .find_map(|all| all.get(&topic))
                    .filter(|_| partition == 0);
                // No leader's epoch, and no metadata.
                to.i32(partition)
                    .i64(offset.map_or(-1, |offset| *offset as i64))
                    .since(5)
                    .i32(-1)
                    .text("")
                    .code(&cursors);
            }
        }
        to.since(2).code(&cursors);
        Some(to)
    }
}
