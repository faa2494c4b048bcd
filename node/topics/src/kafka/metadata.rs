//! Metadata and topic configuration. One broker leads every topic and coordinates every group.

use super::{
    brokers::{BROKER, Brokers, is_probe},
    errors::{Call, Code, Refused, no_transactions},
    messages::{
        DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
        DescribeConfigsResponse, DescribeConfigsResult, FindCoordinatorRequest,
        FindCoordinatorResponse, MetadataRequest, MetadataResponse, MetadataResponseBroker,
        MetadataResponsePartition, MetadataResponseTopic,
    },
};
use crate::{TopicError, Topics};
use hamlet_http::Token;
use hamlet_overlay::{
    base::hash::Hash,
    topic::{Action, Policy, Refusal},
};
use hamlet_topics::batch::{MAX_RECORD_BYTES, SMALL_RECORD_BYTES};
use std::{sync::Arc, time::Duration};

/// The key type of a group, the resource type of a topic, and the source of a topic's own settings.
const GROUP: i8 = 0;
const TOPIC: i8 = 2;
const TOPIC_CONFIG: i8 = 1;
/// How long a request waits for a node that has just started.
const CATCH_UP: Duration = Duration::from_millis(1500);
const NO_LEADER: &str = "no broker has a quorum and its store (see `hamlet topic list`)";

pub struct Broker {
    pub topics: Topics,
    pub brokers: Arc<Brokers>,
    pub network: Hash,
    /// That of topics which clients create by naming them.
    pub policy: Policy,
}

impl Broker {
    fn describe(&self, id: usize) -> MetadataResponseBroker {
        let address = self.brokers.all[id];
        MetadataResponseBroker {
            node_id: id as i32,
            host: address.ip().to_string(),
            port: address.port().into(),
            rack: None,
        }
    }

    /// `None` if it cannot list the topics, for which the protocol has no error.
    pub async fn metadata(
        &self,
        call: &Call<'_>,
        mut request: MetadataRequest,
        token: Option<&Token>,
    ) -> Option<MetadataResponse> {
        if request.asks_for_all(call.version) {
            request.topics = None;
        }
        if is_probe(call, &request) {
            return Some(self.brokers.probed());
        }
        if self.brokers.view(Code::LeaderNotAvailable).is_err() {
            if let Some(leader) = self.brokers.leader().filter(|_| call.client != BROKER)
                && let Some(answer) = self.brokers.ask(leader, &request, token).await
            {
                return Some(answer);
            }
            // What follows tells of errors.
            let _ = self
                .topics
                .wait(CATCH_UP, |view| view.check_current().is_ok())
                .await;
        }
        let leader = self.brokers.leader();
        let all = || {
            let view = self.brokers.view(Code::LeaderNotAvailable);
            let view = view.inspect_err(|refused| call.log("", refused)).ok()?;
            Some(view.topic_logs.keys().cloned().collect())
        };
        let mut topics = Vec::new();
        for name in request.topics.or_else(all)? {
            let found = match leader {
                Some(leader) => self
                    .find(&name, request.allow_auto_topic_creation)
                    .await
                    .map(|()| leader as i32),
                None => Err(Code::LeaderNotAvailable.because(NO_LEADER)),
            };
            let partition = |&leader_id| MetadataResponsePartition {
                leader_id,
                replica_nodes: vec![leader_id],
                isr_nodes: vec![leader_id],
                ..Default::default()
            };
            topics.push(MetadataResponseTopic {
                error_code: call.code(&name, &found),
                name,
                partitions: found.iter().map(partition).collect(),
                ..Default::default()
            });
        }
        Some(MetadataResponse {
            brokers: (0..self.brokers.all.len())
                .map(|id| self.describe(id))
                .collect(),
            cluster_id: Some(self.network.to_string()),
            controller_id: leader.map_or(-1, |id| id as i32),
            topics,
            ..Default::default()
        })
    }

    /// For a client without the token: only the broker that it knows already, and an error for each topic that it names.
    pub fn withheld(&self, request: MetadataRequest, refuse: impl Fn() -> i16) -> MetadataResponse {
        let topic = |name| MetadataResponseTopic {
            error_code: refuse(),
            name,
            ..Default::default()
        };
        MetadataResponse {
            brokers: vec![self.describe(self.brokers.own)],
            topics: request.topics.into_iter().flatten().map(topic).collect(),
            ..Default::default()
        }
    }

    async fn find(&self, name: &str, creates: bool) -> Result<(), Refused> {
        let found = match self.brokers.view(Code::LeaderNotAvailable)?.topic_log(name) {
            Err(TopicError::Refused(Refusal::Unknown)) if creates => None,
            found => Some(found.map(drop)),
        };
        let create = || {
            vec![Action::Create(
                name.to_owned(),
                Box::new(self.policy.clone()),
            )]
        };
        let found = match found {
            Some(found) => found,
            None => self.topics.write(create()).await.map(drop),
        };
        match found {
            Ok(()) | Err(TopicError::Refused(Refusal::Exists)) => Ok(()),
            Err(error) => Err(Code::LeaderNotAvailable.unless_final(error)),
        }
    }

    pub fn find_coordinator(
        &self,
        call: &Call,
        request: &FindCoordinatorRequest,
    ) -> FindCoordinatorResponse {
        let leader = match request.key_type {
            GROUP => (self.brokers.leader())
                .ok_or_else(|| Code::CoordinatorNotAvailable.because(NO_LEADER)),
            _ => Err(no_transactions()),
        };
        let error_code = call.code(&request.key, &leader);
        match leader.map(|id| self.describe(id)) {
            Ok(MetadataResponseBroker {
                node_id,
                host,
                port,
                ..
            }) => FindCoordinatorResponse {
                node_id,
                host,
                port,
                ..Default::default()
            },
            Err(refused) => FindCoordinatorResponse {
                error_code,
                error_message: Some(refused.why),
                ..Default::default()
            },
        }
    }

    pub fn describe_configs(
        &self,
        call: &Call,
        request: DescribeConfigsRequest,
    ) -> DescribeConfigsResponse {
        let results = request.resources.into_iter().map(|resource| {
            let configs = self.configs(&resource);
            DescribeConfigsResult {
                error_code: call.code(&resource.resource_name, &configs),
                error_message: configs.as_ref().err().map(|refused| refused.why.clone()),
                resource_type: resource.resource_type,
                resource_name: resource.resource_name,
                configs: configs.unwrap_or_default(),
            }
        });
        DescribeConfigsResponse {
            results: results.collect(),
            ..Default::default()
        }
    }

    /// A topic's policy in Kafka's words. Brokers have no settings to show.
    fn configs(
        &self,
        resource: &DescribeConfigsResource,
    ) -> Result<Vec<DescribeConfigsResourceResult>, Refused> {
        if resource.resource_type != TOPIC {
            return Ok(Vec::new());
        }
        let refused = |error| Code::LeaderNotAvailable.unless_final(error);
        let view = self
            .topics
            .view()
            .map_err(TopicError::from)
            .map_err(refused)?;
        let policy = &view
            .topic_log(&resource.resource_name)
            .map_err(refused)?
            .policy;
        let limit = |limit: Option<u64>| limit.map_or("-1".to_owned(), |limit| limit.to_string());
        let record_bytes = match view.has_raised_limits() {
            true => MAX_RECORD_BYTES,
            false => SMALL_RECORD_BYTES,
        };
        let all = [
            (
                "cleanup.policy",
                if policy.table { "compact" } else { "delete" }.to_owned(),
            ),
            ("retention.ms", limit(policy.keep_ms)),
            ("retention.bytes", limit(policy.keep_bytes)),
            ("max.message.bytes", record_bytes.to_string()),
            ("message.timestamp.type", "CreateTime".to_owned()),
        ];
        let keys = resource
            .configuration_keys
            .as_ref()
            .filter(|keys| !keys.is_empty());
        let asked = all
            .into_iter()
            .filter(|(name, _)| keys.is_none_or(|keys| keys.iter().any(|key| key == name)));
        let result = |(name, value): (&str, String)| DescribeConfigsResourceResult {
            name: name.to_owned(),
            value: Some(value),
            read_only: true,
            config_source: TOPIC_CONFIG,
            ..Default::default()
        };
        Ok(asked.map(result).collect())
    }
}
