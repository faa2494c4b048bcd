//! Requests and responses, with the names of Kafka's message definitions
//! (<https://github.com/apache/kafka/tree/trunk/clients/src/main/resources/common/message>), up to the versions in [`Api`].

use super::wire::{Field, Reader, messages};
use bytes::Bytes;

/// The one mechanism of SASL that the gateway has.
pub(crate) const MECHANISM: &str = "PLAIN";
/// Says nothing on what a client may do.
const OPERATIONS_OMITTED: i32 = i32::MIN;

/// Defines the APIs: `name = key, newest version, request`.
macro_rules! apis {
    ($($name:ident = $key:literal, $newest:literal, $request:ty;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Api {
            $($name = $key,)*
        }

        #[derive(Debug)]
        pub enum Request {
            $($name($request),)*
        }

        impl Api {
            /// Each with its newest version. All ranges begin at 0: otherwise older librdkafka switches features off.
            pub const ALL: &[(Api, i16)] = &[$((Api::$name, $newest),)*];

            /// Reads the body of a request.
            pub fn read(self, from: &mut Reader) -> Option<Request> {
                match self {
                    $(Api::$name => from.read().map(Request::$name),)*
                }
            }
        }
    };
}

apis! {
    Produce = 0, 7, ProduceRequest;
    Fetch = 1, 11, FetchRequest;
    ListOffsets = 2, 5, ListOffsetsRequest;
    Metadata = 3, 8, MetadataRequest;
    OffsetCommit = 8, 7, OffsetCommitRequest;
    OffsetFetch = 9, 5, OffsetFetchRequest;
    FindCoordinator = 10, 2, FindCoordinatorRequest;
    JoinGroup = 11, 5, JoinGroupRequest;
    Heartbeat = 12, 3, HeartbeatRequest;
    LeaveGroup = 13, 3, LeaveGroupRequest;
    SyncGroup = 14, 3, SyncGroupRequest;
    SaslHandshake = 17, 1, SaslHandshakeRequest;
    Versions = 18, 3, ApiVersionsRequest;
    InitProducerId = 22, 1, InitProducerIdRequest;
    DescribeConfigs = 32, 3, DescribeConfigsRequest;
    SaslAuthenticate = 36, 1, SaslAuthenticateRequest;
}

/// It holds nothing that changes the answer.
#[derive(Debug)]
pub struct ApiVersionsRequest;

impl Field for ApiVersionsRequest {
    fn read(_: &mut Reader) -> Option<ApiVersionsRequest> {
        Some(ApiVersionsRequest)
    }

    fn write(&self, _: &mut Vec<u8>, _: i16) {}
}

/// The response to ApiVersions. Version 3 has the flexible encoding: it counts entries in one byte, from 1, and ends each
/// part with no tagged fields.
pub(crate) fn api_versions(error_code: i16, version: i16) -> Vec<u8> {
    let tagged_fields: &[u8] = if version >= 3 { &[0] } else { &[] };
    let mut to = error_code.encode(version);
    match version {
        3.. => to.push(Api::ALL.len() as u8 + 1),
        _ => (Api::ALL.len() as i32).write(&mut to, version),
    }
    for &(api, max_version) in Api::ALL {
        ApiVersion {
            api_key: api as i16,
            min_version: 0,
            max_version,
        }
        .write(&mut to, version);
        to.extend(tagged_fields);
    }
    if version >= 1 {
        let throttle_time_ms = 0i32;
        throttle_time_ms.write(&mut to, version);
    }
    to.extend(tagged_fields);
    to
}

impl MetadataRequest {
    /// Whether it asks for all topics. Version 0 has no null, and says so by naming none.
    pub fn asks_for_all(&self, version: i16) -> bool {
        (self.topics.as_ref()).is_none_or(|names| version == 0 && names.is_empty())
    }
}

messages! {
    struct RequestHeader {
        api_key: i16,
        api_version: i16,
        correlation_id: i32,
        client_id: String,
    }
    struct ApiVersion {
        api_key: i16,
        min_version: i16,
        max_version: i16,
    }

    struct SaslHandshakeRequest {
        mechanism: String,
    }
    struct SaslHandshakeResponse {
        error_code: i16,
        mechanisms: Vec<String>,
    }
    struct SaslAuthenticateRequest {
        auth_bytes: Bytes,
    }
    struct SaslAuthenticateResponse {
        error_code: i16,
        error_message: Option<String>,
        auth_bytes: Bytes,
        session_lifetime_ms: i64 [1..],
    }

    struct ProduceRequest {
        transactional_id: Option<String> [3..],
        acks: i16,
        timeout_ms: i32,
        topic_data: Vec<TopicProduceData>,
    }
    struct TopicProduceData {
        name: String,
        partition_data: Vec<PartitionProduceData>,
    }
    struct PartitionProduceData {
        index: i32,
        records: Bytes,
    }
    struct ProduceResponse {
        responses: Vec<TopicProduceResponse>,
        throttle_time_ms: i32 [1..],
    }
    struct TopicProduceResponse {
        name: String,
        partition_responses: Vec<PartitionProduceResponse>,
    }
    struct PartitionProduceResponse {
        index: i32,
        error_code: i16,
        base_offset: i64,
        log_append_time_ms: i64 [2..] = -1,
        log_start_offset: i64 [5..] = -1,
    }

    struct InitProducerIdRequest {
        transactional_id: Option<String>,
        transaction_timeout_ms: i32,
    }
    struct InitProducerIdResponse {
        throttle_time_ms: i32,
        error_code: i16,
        producer_id: i64 = -1,
        producer_epoch: i16,
    }

    struct FetchRequest {
        replica_id: i32,
        max_wait_ms: i32,
        min_bytes: i32,
        max_bytes: i32 [3..] = i32::MAX,
        isolation_level: i8 [4..],
        session_id: i32 [7..],
        session_epoch: i32 [7..] = -1,
        topics: Vec<FetchTopic>,
        forgotten_topics_data: Vec<TopicPartitions> [7..],
        rack_id: String [11..],
    }
    struct FetchTopic {
        topic: String,
        partitions: Vec<FetchPartition>,
    }
    struct FetchPartition {
        partition: i32,
        current_leader_epoch: i32 [9..] = -1,
        fetch_offset: i64,
        log_start_offset: i64 [5..] = -1,
        partition_max_bytes: i32,
    }
    struct TopicPartitions {
        name: String,
        partition_indexes: Vec<i32>,
    }
    struct FetchResponse {
        throttle_time_ms: i32 [1..],
        error_code: i16 [7..],
        session_id: i32 [7..],
        responses: Vec<FetchableTopicResponse>,
    }
    struct FetchableTopicResponse {
        topic: String,
        partitions: Vec<PartitionData>,
    }
    struct PartitionData {
        partition_index: i32,
        error_code: i16,
        high_watermark: i64 = -1,
        last_stable_offset: i64 [4..] = -1,
        log_start_offset: i64 [5..] = -1,
        aborted_transactions: Vec<AbortedTransaction> [4..],
        preferred_read_replica: i32 [11..] = -1,
        records: Bytes,
    }
    struct AbortedTransaction {
        producer_id: i64,
        first_offset: i64,
    }

    struct ListOffsetsRequest {
        replica_id: i32,
        isolation_level: i8 [2..],
        topics: Vec<ListOffsetsTopic>,
    }
    struct ListOffsetsTopic {
        name: String,
        partitions: Vec<ListOffsetsPartition>,
    }
    struct ListOffsetsPartition {
        partition_index: i32,
        current_leader_epoch: i32 [4..] = -1,
        timestamp: i64,
        max_num_offsets: i32 [0..=0] = 1,
    }
    struct ListOffsetsResponse {
        throttle_time_ms: i32 [2..],
        topics: Vec<ListOffsetsTopicResponse>,
    }
    struct ListOffsetsTopicResponse {
        name: String,
        partitions: Vec<ListOffsetsPartitionResponse>,
    }
    struct ListOffsetsPartitionResponse {
        partition_index: i32,
        error_code: i16,
        old_style_offsets: Vec<i64> [0..=0],
        timestamp: i64 [1..] = -1,
        offset: i64 [1..] = -1,
        leader_epoch: i32 [4..] = -1,
    }

    struct MetadataRequest {
        topics: Option<Vec<String>>,
        allow_auto_topic_creation: bool [4..] = true,
        include_cluster_authorized_operations: bool [8..],
        include_topic_authorized_operations: bool [8..],
    }
    struct MetadataResponse {
        throttle_time_ms: i32 [3..],
        brokers: Vec<MetadataResponseBroker>,
        cluster_id: Option<String> [2..],
        controller_id: i32 [1..] = -1,
        topics: Vec<MetadataResponseTopic>,
        cluster_authorized_operations: i32 [8..] = OPERATIONS_OMITTED,
    }
    struct MetadataResponseBroker {
        node_id: i32,
        host: String,
        port: i32,
        rack: Option<String> [1..],
    }
    struct MetadataResponseTopic {
        error_code: i16,
        name: String,
        is_internal: bool [1..],
        partitions: Vec<MetadataResponsePartition>,
        topic_authorized_operations: i32 [8..] = OPERATIONS_OMITTED,
    }
    struct MetadataResponsePartition {
        error_code: i16,
        partition_index: i32,
        leader_id: i32,
        leader_epoch: i32 [7..] = -1,
        replica_nodes: Vec<i32>,
        isr_nodes: Vec<i32>,
        offline_replicas: Vec<i32> [5..],
    }

    struct DescribeConfigsRequest {
        resources: Vec<DescribeConfigsResource>,
        include_synonyms: bool [1..],
        include_documentation: bool [3..],
    }
    struct DescribeConfigsResource {
        resource_type: i8,
        resource_name: String,
        configuration_keys: Option<Vec<String>>,
    }
    struct DescribeConfigsResponse {
        throttle_time_ms: i32,
        results: Vec<DescribeConfigsResult>,
    }
    struct DescribeConfigsResult {
        error_code: i16,
        error_message: Option<String>,
        resource_type: i8,
        resource_name: String,
        configs: Vec<DescribeConfigsResourceResult>,
    }
    struct DescribeConfigsResourceResult {
        name: String,
        value: Option<String>,
        read_only: bool,
        is_default: bool [0..=0],
        config_source: i8 [1..] = -1,
        is_sensitive: bool,
        synonyms: Vec<DescribeConfigsSynonym> [1..],
        config_type: i8 [3..],
        documentation: Option<String> [3..],
    }
    struct DescribeConfigsSynonym {
        name: String,
        value: Option<String>,
        source: i8,
    }

    struct FindCoordinatorRequest {
        key: String,
        key_type: i8 [1..],
    }
    struct FindCoordinatorResponse {
        throttle_time_ms: i32 [1..],
        error_code: i16,
        error_message: Option<String> [1..],
        node_id: i32 = -1,
        host: String,
        port: i32 = -1,
    }

    struct JoinGroupRequest {
        group_id: String,
        session_timeout_ms: i32,
        rebalance_timeout_ms: i32 [1..] = -1,
        member_id: String,
        group_instance_id: Option<String> [5..],
        protocol_type: String,
        protocols: Vec<JoinGroupRequestProtocol>,
    }
    struct JoinGroupRequestProtocol {
        name: String,
        metadata: Bytes,
    }
    struct JoinGroupResponse {
        throttle_time_ms: i32 [2..],
        error_code: i16,
        generation_id: i32 = -1,
        protocol_name: String,
        leader: String,
        member_id: String,
        members: Vec<JoinGroupResponseMember>,
    }
    struct JoinGroupResponseMember {
        member_id: String,
        group_instance_id: Option<String> [5..],
        metadata: Bytes,
    }

    struct SyncGroupRequest {
        group_id: String,
        generation_id: i32,
        member_id: String,
        group_instance_id: Option<String> [3..],
        assignments: Vec<SyncGroupRequestAssignment>,
    }
    struct SyncGroupRequestAssignment {
        member_id: String,
        assignment: Bytes,
    }
    struct SyncGroupResponse {
        throttle_time_ms: i32 [1..],
        error_code: i16,
        assignment: Bytes,
    }

    struct HeartbeatRequest {
        group_id: String,
        generation_id: i32,
        member_id: String,
        group_instance_id: Option<String> [3..],
    }
    struct HeartbeatResponse {
        throttle_time_ms: i32 [1..],
        error_code: i16,
    }

    struct LeaveGroupRequest {
        group_id: String,
        member_id: String [0..=2],
        members: Vec<MemberIdentity> [3..],
    }
    struct MemberIdentity {
        member_id: String,
        group_instance_id: Option<String>,
    }
    struct LeaveGroupResponse {
        throttle_time_ms: i32 [1..],
        error_code: i16,
        members: Vec<MemberResponse> [3..],
    }
    struct MemberResponse {
        member_id: String,
        group_instance_id: Option<String>,
        error_code: i16,
    }

    struct OffsetCommitRequest {
        group_id: String,
        generation_id: i32 [1..] = -1,
        member_id: String [1..],
        group_instance_id: Option<String> [7..],
        retention_time_ms: i64 [2..=4] = -1,
        topics: Vec<OffsetCommitRequestTopic>,
    }
    struct OffsetCommitRequestTopic {
        name: String,
        partitions: Vec<OffsetCommitRequestPartition>,
    }
    struct OffsetCommitRequestPartition {
        partition_index: i32,
        committed_offset: i64,
        committed_leader_epoch: i32 [6..] = -1,
        commit_timestamp: i64 [1..=1] = -1,
        committed_metadata: Option<String>,
    }
    struct OffsetCommitResponse {
        throttle_time_ms: i32 [3..],
        topics: Vec<OffsetCommitResponseTopic>,
    }
    struct OffsetCommitResponseTopic {
        name: String,
        partitions: Vec<OffsetCommitResponsePartition>,
    }
    struct OffsetCommitResponsePartition {
        partition_index: i32,
        error_code: i16,
    }

    struct OffsetFetchRequest {
        group_id: String,
        topics: Option<Vec<TopicPartitions>>,
    }
    struct OffsetFetchResponse {
        throttle_time_ms: i32 [3..],
        topics: Vec<OffsetFetchResponseTopic>,
        error_code: i16 [2..],
    }
    struct OffsetFetchResponseTopic {
        name: String,
        partitions: Vec<OffsetFetchResponsePartition>,
    }
    struct OffsetFetchResponsePartition {
        partition_index: i32,
        committed_offset: i64,
        committed_leader_epoch: i32 [5..] = -1,
        metadata: String,
        error_code: i16,
    }
}
