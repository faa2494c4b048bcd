//! Requests of consumer groups. A group lives in this node's memory; its [offsets](super::offsets) are in the log.

use super::{
    brokers::Brokers,
    errors::{Call, Code, Refused, only},
    group::{Group, Member, Who},
    messages::{
        HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse,
        LeaveGroupRequest, LeaveGroupResponse, MemberResponse, OffsetCommitRequest,
        OffsetCommitRequestPartition, OffsetCommitResponse, OffsetCommitResponsePartition,
        OffsetCommitResponseTopic, OffsetFetchRequest, OffsetFetchResponse,
        OffsetFetchResponsePartition, OffsetFetchResponseTopic, SyncGroupRequest,
        SyncGroupResponse, TopicPartitions,
    },
    offsets::{METADATA_BYTES_MAX, Offsets},
};
use crate::{Topics, json::new_mark, name_for};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};
use tokio::time::sleep;

const GROUPS_MAX: usize = 256;
/// The longest timeouts of a member, in milliseconds.
const TIMEOUT_MS_MAX: i32 = 1_800_000;
/// How often a request that waits for others looks.
const LOOK: Duration = Duration::from_millis(25);
/// From this version of JoinGroup on, a new member asks for its id first.
const WITH_MEMBER_ID: i16 = 4;

pub struct Coordinator {
    topics: Topics,
    brokers: Arc<Brokers>,
    groups: Mutex<BTreeMap<String, (Group, Arc<Offsets>)>>,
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
        act: impl FnOnce(&mut Group, &Arc<Offsets>) -> Result<T, Code>,
    ) -> Result<T, Refused> {
        let mut groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.brokers.leads() {
            groups.clear();
            return Err(Code::NotCoordinator.because("this broker does not lead"));
        }
        let now = Instant::now();
        groups.retain(|_, (group, offsets)| {
            group.pass(now);
            !group.is_idle() || Arc::strong_count(offsets) > 1
        });
        if groups.len() >= GROUPS_MAX && !groups.contains_key(name) {
            return Err(Code::CoordinatorLoadInProgress
                .because(format!("{GROUPS_MAX} groups have members already")));
        }
        let new = || (Group::default(), Arc::new(Offsets::new(name_for(name))));
        let (group, offsets) = groups.entry(name.to_owned()).or_insert_with(new);
        Ok(act(group, offsets)?)
    }

    async fn until<T>(
        &self,
        name: &str,
        look: impl Fn(&mut Group) -> Result<Option<T>, Code>,
    ) -> Result<T, Refused> {
        loop {
            match self.with(name, |group, _| look(group))? {
                Some(found) => return Ok(found),
                None => sleep(LOOK).await,
            }
        }
    }

    pub async fn join(&self, call: &Call<'_>, request: JoinGroupRequest) -> JoinGroupResponse {
        let (name, instance, is_new) = (
            &request.group_id,
            &request.group_instance_id,
            request.member_id.is_empty(),
        );
        let mut member_id = request.member_id.clone();
        let joined = async {
            let member = member(&request)?;
            if is_new {
                member_id = format!(
                    "member-{}",
                    new_mark().map_err(|error| Code::UnknownServerError.because(error))?
                );
            }
            self.with(name, |group, _| {
                match is_new && instance.is_none() && call.version >= WITH_MEMBER_ID {
                    true => group.expect(&member_id, &member),
                    false => group.join(&member_id, is_new, member),
                }
            })?;
            self.until(name, |group| group.joined((&member_id, instance)))
                .await
        };
        let joined = joined.await;
        let error_code = call.code(name, &joined);
        let Ok(generation) = joined else {
            // A client keeps the id that it is told.
            let is_told = !is_new || error_code == Code::MemberIdRequired as i16;
            return JoinGroupResponse {
                error_code,
                member_id: if is_told { member_id } else { String::new() },
                ..Default::default()
            };
        };
        let leader = generation.leader().to_owned();
        JoinGroupResponse {
            generation_id: generation.number,
            protocol_name: generation.protocol,
            members: if leader == member_id {
                generation.members
            } else {
                Vec::new()
            },
            leader,
            member_id,
            ..Default::default()
        }
    }

    pub async fn sync(&self, call: &Call<'_>, request: SyncGroupRequest) -> SyncGroupResponse {
        let who: Who = (&request.member_id, &request.group_instance_id);
        let look = |group: &mut Group| {
            group.sync(
                who,
                request.generation_id,
                &request.assignments,
                Instant::now(),
            )
        };
        let assigned = self.until(&request.group_id, look).await;
        SyncGroupResponse {
            error_code: call.code(&request.group_id, &assigned),
            assignment: assigned.unwrap_or_default(),
            ..Default::default()
        }
    }

    pub fn heartbeat(&self, call: &Call, request: &HeartbeatRequest) -> HeartbeatResponse {
        let who: Who = (&request.member_id, &request.group_instance_id);
        let heard = self.with(&request.group_id, |group, _| {
            group.beat(who, request.generation_id, Instant::now())
        });
        HeartbeatResponse {
            error_code: call.code(&request.group_id, &heard),
            ..Default::default()
        }
    }

    pub fn leave(&self, call: &Call, request: LeaveGroupRequest) -> LeaveGroupResponse {
        let name = &request.group_id;
        let leave = |who: Who| {
            call.code(
                name,
                &self.with(name, |group, _| group.leave(who, Instant::now())),
            )
        };
        let error_code = match call.version {
            ..=2 => leave((&request.member_id, &None)),
            _ => call.code(name, &self.with(name, |_, _| Ok(()))),
        };
        let members = request
            .members
            .into_iter()
            .filter(|_| error_code == 0)
            .map(|one| MemberResponse {
                error_code: leave((&one.member_id, &one.group_instance_id)),
                member_id: one.member_id,
                group_instance_id: one.group_instance_id,
            });
        LeaveGroupResponse {
            error_code,
            members: members.collect(),
            ..Default::default()
        }
    }

    /// Puts the offsets in line. What it returns gives the response.
    pub fn commit<'a>(
        &'a self,
        call: Call<'a>,
        request: OffsetCommitRequest,
    ) -> impl Future<Output = OffsetCommitResponse> + 'a {
        let who: Who = (&request.member_id, &request.group_instance_id);
        let offsets = self.with(&request.group_id, |group, offsets| {
            group
                .may_commit(who, request.generation_id, Instant::now())
                .map(|()| offsets.clone())
        });
        let commit = |name: &str, asked: &OffsetCommitRequestPartition| {
            let offsets = offsets.as_ref().map_err(Refused::clone)?;
            only(asked.partition_index)?;
            let view = self.brokers.view(Code::NotCoordinator)?;
            let topic_log = view
                .topic_log(name)
                .map_err(|error| Code::CoordinatorLoadInProgress.unless_final(error))?;
            let offset =
                u64::try_from(asked.committed_offset).map_err(|_| Code::OffsetOutOfRange)?;
            if offset > view.end(topic_log) {
                // The consumer may have read from a member that is a moment ahead.
                return Err(Code::CoordinatorLoadInProgress
                    .because(format!("offset {offset} lies beyond the topic's end")));
            }
            let metadata = asked.committed_metadata.clone().unwrap_or_default();
            if metadata.len() > METADATA_BYTES_MAX {
                return Err(Code::OffsetMetadataTooLarge
                    .because(format!("metadata may have {METADATA_BYTES_MAX} bytes")));
            }
            offsets.commit(name, (offset, metadata));
            Ok(())
        };
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic
                .partitions
                .iter()
                .map(|asked| (asked.partition_index, commit(&topic.name, asked)));
            (topic.name.clone(), partitions.collect())
        });
        let topics: Vec<(String, Vec<_>)> = topics.collect();
        async move {
            let outcomes = match offsets {
                Ok(offsets) => offsets.flush(&self.topics).await,
                Err(_) => BTreeMap::new(),
            };
            let topics = topics.into_iter().map(|(name, partitions)| {
                let outcome = || {
                    outcomes
                        .get(&name)
                        .cloned()
                        .unwrap_or(Err(Code::CoordinatorLoadInProgress.into()))
                };
                let about = format!("group {} in {name}", request.group_id);
                let partitions = partitions.into_iter().map(|(partition_index, taken)| {
                    OffsetCommitResponsePartition {
                        partition_index,
                        error_code: call.code(&about, &taken.and_then(|()| outcome())),
                    }
                });
                OffsetCommitResponseTopic {
                    partitions: partitions.collect(),
                    name,
                }
            });
            OffsetCommitResponse {
                topics: topics.collect(),
                ..Default::default()
            }
        }
    }

    pub async fn committed(
        &self,
        call: &Call<'_>,
        request: OffsetFetchRequest,
    ) -> OffsetFetchResponse {
        let committed = async {
            // A new generation begins behind the commits of the one before.
            let offsets = self.with(&request.group_id, |_, offsets| Ok(offsets.clone()))?;
            offsets.flush(&self.topics).await;
            // Some of them may have gone through another member.
            let barrier = self.topics.read_barrier().await;
            barrier.map_err(|error| Code::CoordinatorLoadInProgress.unless_final(error))?;
            offsets.committed(&self.topics)
        };
        let committed = committed.await;
        let error_code = call.code(&request.group_id, &committed);
        let committed = committed.unwrap_or_default();
        let whole = |name: &String| TopicPartitions {
            name: name.clone(),
            partition_indexes: vec![0],
        };
        let asked = request
            .topics
            .unwrap_or_else(|| committed.keys().map(whole).collect());
        let topics = asked.into_iter().map(
            |TopicPartitions {
                 name,
                 partition_indexes,
             }| {
                let partitions = partition_indexes.into_iter().map(|partition_index| {
                    let commit = committed.get(&name).filter(|_| partition_index == 0);
                    OffsetFetchResponsePartition {
                        partition_index,
                        committed_offset: commit.map_or(-1, |(offset, _)| *offset as i64),
                        metadata: commit.map(|(_, it)| it.clone()).unwrap_or_default(),
                        error_code,
                        ..Default::default()
                    }
                });
                OffsetFetchResponseTopic {
                    partitions: partitions.collect(),
                    name,
                }
            },
        );
        OffsetFetchResponse {
            topics: topics.collect(),
            error_code,
            ..Default::default()
        }
    }
}

fn member(request: &JoinGroupRequest) -> Result<Member, Code> {
    if request.group_id.is_empty() {
        return Err(Code::InvalidGroupId);
    }
    if !(1..=TIMEOUT_MS_MAX).contains(&request.session_timeout_ms) {
        return Err(Code::InvalidSessionTimeout);
    }
    let time = |ms: i32| Duration::from_millis(ms.min(TIMEOUT_MS_MAX) as u64);
    let rebalance_ms = Some(request.rebalance_timeout_ms).filter(|ms| *ms >= 0);
    Ok(Member {
        instance: request.group_instance_id.clone(),
        protocols: request.protocols.clone(),
        session: time(request.session_timeout_ms),
        rebalance: time(rebalance_ms.unwrap_or(request.session_timeout_ms)),
        heard: Instant::now(),
        has_joined: true,
    })
}
