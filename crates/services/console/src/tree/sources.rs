//! The directories of the tree, and the requests that fill them.

use std::collections::BTreeMap;

use client::raw::CoordinatorKind;
use client::{Admin, Error, ErrorCode, GroupFilter, NodeId, Str, attempt};
use cluster_jobs::users;
use gateway::ApiError;
use metadata::features::{METADATA_VERSION, MetadataVersion};
use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::describe_quorum_response::ReplicaState;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use protocol::messages::{
    ApiVersionsRequest, DescribeClusterRequest, DescribeQuorumRequest, DescribeQuorumResponse,
    ListConfigResourcesRequest, MetadataRequest, OffsetFetchRequest,
};
use serde_json::json;

use super::{Children, Node};
use crate::access::{acls, quotas, tokens};

/// The types of config resources, each with the source of the values that were set for such a resource.
const CONFIG_TYPES: [(i8, &str, i8); 4] =
    [(2, "TOPIC", 1), (4, "BROKER", 2), (16, "CLIENT_METRICS", 7), (32, "GROUP", 8)];
/// The defaults of all brokers are the broker resource without a name.
const BROKER_DEFAULTS: Source = Source::Config { resource_type: 4, name: String::new(), source: 3 };
/// The last version of OffsetFetch that asks about one group.
const OFFSET_FETCH_VERSION: i16 = 7;

pub enum Source {
    Acls,
    Brokers,
    Config { resource_type: i8, name: String, source: i8 },
    Configs,
    Controllers,
    Features,
    Groups,
    Offsets(String),
    Quorum,
    Quotas,
    Scram,
    Tokens,
    Topic(String),
    TopicsById,
    TopicsByName,
}

fn named<const N: usize>(children: [(&str, Node); N]) -> Children {
    children.map(|(name, node)| (name.to_owned(), node)).into()
}

fn file(value: impl ToString) -> Node {
    Node::File(value.to_string())
}

pub fn root() -> Children {
    use Node::{Directory, Remote};
    let cluster = named([("brokers", Remote(Source::Brokers)), ("controllers", Remote(Source::Controllers))]);
    let topics = named([("byId", Remote(Source::TopicsById)), ("byName", Remote(Source::TopicsByName))]);
    let image = named([
        // Clients do not get the ids of ACLs, by which the shell lists them.
        ("acls", Directory(named([("byPrincipal", Remote(Source::Acls))]))),
        ("clientQuotas", Remote(Source::Quotas)),
        ("cluster", Directory(cluster)),
        ("configs", Remote(Source::Configs)),
        ("delegationToken", Remote(Source::Tokens)),
        ("features", Remote(Source::Features)),
        ("scram", Remote(Source::Scram)),
        ("topics", Directory(topics)),
    ]);
    named([
        ("groups", Remote(Source::Groups)),
        ("image", Directory(image)),
        ("quorum", Remote(Source::Quorum)),
    ])
}

impl Source {
    /// If the path goes on to the child `next`, other children may be missing.
    pub async fn children(self, admin: &Admin, next: Option<&str>) -> Result<Children, ApiError> {
        Ok(match self {
            Source::Acls => acls(admin).await?,
            Source::Brokers => brokers(admin).await?,
            Source::Config { resource_type, name, source } => {
                config(admin, resource_type, name, source).await?
            }
            Source::Configs => configs(admin).await?,
            Source::Controllers => controllers(&describe_quorum(admin).await?),
            Source::Features => features(admin).await?,
            Source::Groups => groups(admin).await?,
            Source::Offsets(group) => offsets(admin, &group).await?,
            Source::Quorum => quorum(&describe_quorum(admin).await?)?,
            Source::Quotas => quotas::quotas(admin).await?.into_iter().map(quota).collect(),
            Source::Scram => scram(&users::describe(admin, None).await?),
            Source::Tokens => match tokens::tokens(admin).await {
                Err(error) if tokens::unavailable(&error).is_some() => Vec::new(),
                tokens => tokens?.iter().map(|token| (token.id.clone(), file(json!(token)))).collect(),
            },
            Source::Topic(name) => topics(admin, Some(&name)).await?.iter().flat_map(topic).collect(),
            Source::TopicsById => topics(admin, None)
                .await?
                .iter()
                .map(|one| (one.topic_id.to_string(), remote_topic(one)))
                .collect(),
            Source::TopicsByName => {
                topics(admin, next).await?.iter().map(|one| (name(one), remote_topic(one))).collect()
            }
        })
    }
}

/// Asks without `Admin::metadata`, which would keep all partitions in the login's memory.
async fn topics(admin: &Admin, only: Option<&str>) -> Result<Vec<MetadataResponseTopic>, Error> {
    let topics =
        only.map(|name| vec![MetadataRequestTopic { name: Some(Str::from(name)), ..Default::default() }]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    Ok(admin.call(&request).await?.topics.into_iter().filter(|topic| topic.error_code == 0).collect())
}

fn name(topic: &MetadataResponseTopic) -> String {
    topic.name.as_deref().unwrap_or_default().to_owned()
}

fn remote_topic(topic: &MetadataResponseTopic) -> Node {
    Node::Remote(Source::Topic(name(topic)))
}

fn topic(topic: &MetadataResponseTopic) -> Children {
    let partition = |one: &MetadataResponsePartition| {
        let fields = json!({
            "replicas": one.replica_nodes,
            "isr": one.isr_nodes,
            "offlineReplicas": one.offline_replicas,
            "leader": one.leader_id,
            "leaderEpoch": one.leader_epoch,
        });
        (one.partition_index.to_string(), file(fields))
    };
    let own = named([("id", file(topic.topic_id)), ("name", file(name(topic)))]);
    topic.partitions.iter().map(partition).chain(own).collect()
}

async fn brokers(admin: &Admin) -> Result<Children, Error> {
    let connection = admin.cluster.any().await?;
    let include_fenced_brokers = connection.version(client::ApiKey::DescribeCluster)? >= 2;
    let response =
        connection.call(&DescribeClusterRequest { include_fenced_brokers, ..Default::default() }).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let brokers = response.brokers.iter().map(|one| {
        let (host, rack) = (one.host.as_str(), one.rack.as_deref());
        let fields = json!({ "id": one.broker_id, "host": host, "port": one.port, "rack": rack, "fenced": one.is_fenced });
        (one.broker_id.to_string(), file(fields))
    });
    Ok(brokers.collect())
}

async fn describe_quorum(admin: &Admin) -> Result<DescribeQuorumResponse, Error> {
    let partitions = vec![PartitionData { partition_index: 0 }];
    let topics = vec![TopicData { topic_name: Str::from("__cluster_metadata"), partitions }];
    let response = admin.call(&DescribeQuorumRequest { topics }).await?;
    Error::check(response.error_code, response.error_message.as_ref()).map(|()| response)
}

fn controllers(quorum: &DescribeQuorumResponse) -> Children {
    let nodes = quorum.nodes.iter().map(|node| {
        let listeners = node.listeners.iter().map(|one| format!("{}://{}:{}", one.name, one.host, one.port));
        (
            node.node_id.to_string(),
            file(json!({ "id": node.node_id, "listeners": listeners.collect::<Vec<_>>() })),
        )
    });
    nodes.collect()
}

fn quorum(response: &DescribeQuorumResponse) -> Result<Children, Error> {
    let Some(log) = response.topics.iter().flat_map(|topic| &topic.partitions).next() else {
        return Ok(Vec::new());
    };
    Error::check(log.error_code, log.error_message.as_ref())?;
    let replica = |one: &ReplicaState| {
        let fields = json!({
            "directoryId": one.replica_directory_id.to_string(),
            "logEndOffset": one.log_end_offset,
            "lastFetchTimestamp": one.last_fetch_timestamp,
            "lastCaughtUpTimestamp": one.last_caught_up_timestamp,
        });
        (one.replica_id.to_string(), file(fields))
    };
    Ok(named([
        ("leaderId", file(log.leader_id)),
        ("leaderEpoch", file(log.leader_epoch)),
        ("highWatermark", file(log.high_watermark)),
        ("voters", Node::Directory(log.current_voters.iter().map(replica).collect())),
        ("observers", Node::Directory(log.observers.iter().map(replica).collect())),
    ]))
}

/// Asks again, because a connection remembers the features of the time when it was opened.
async fn features(admin: &Admin) -> Result<Children, Error> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from("barnabas-console"),
        client_software_version: Str::from(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    let response = admin.call(&request).await?;
    Error::check(response.error_code, None)?;
    let features = response.finalized_features.iter().map(|feature| {
        match (feature.name.as_str(), feature.max_version_level) {
            (METADATA_VERSION, level) => {
                ("metadataVersion".to_owned(), MetadataVersion(level).name().map_or(file(level), file))
            }
            (name, level) => (format!("finalized_{name}"), file(level)),
        }
    });
    Ok(features.collect())
}

async fn configs(admin: &Admin) -> Result<Children, Error> {
    let request = ListConfigResourcesRequest { resource_types: CONFIG_TYPES.map(|(code, ..)| code).into() };
    let resources: Vec<(i8, String)> = match admin.call(&request).await {
        Ok(listed) if ErrorCode::from(listed.error_code) == ErrorCode::None => listed
            .config_resources
            .iter()
            .map(|one| (one.resource_type, one.resource_name.to_string()))
            .collect(),
        // That request needs Kafka 4.1 and a right on the cluster. Every caller can list its topics and the brokers.
        _ => {
            let brokers = admin.brokers().await?.into_iter().map(|id| (4, id.to_string()));
            topics(admin, None).await?.iter().map(|topic| (2, name(topic))).chain(brokers).collect()
        }
    };
    let children = resources.into_iter().filter_map(|(resource_type, name)| {
        let (_, kind, source) = CONFIG_TYPES.into_iter().find(|(code, ..)| *code == resource_type)?;
        Some((format!("{kind}:{name}"), Node::Remote(Source::Config { resource_type, name, source })))
    });
    Ok(children.chain(named([("BROKER", Node::Remote(BROKER_DEFAULTS))])).collect())
}

async fn config(admin: &Admin, resource_type: i8, name: String, source: i8) -> Result<Children, Error> {
    let configs =
        admin.configs(resource_type, &[name], false).await?.into_iter().flat_map(|result| result.configs);
    let set = configs.filter(|config| config.config_source == source);
    Ok(set.map(|one| (one.name.to_string(), file(one.value.as_deref().unwrap_or("[redacted]")))).collect())
}

async fn acls(admin: &Admin) -> Result<Children, ApiError> {
    let mut principals: BTreeMap<String, Children> = BTreeMap::new();
    for row in acls::acls(admin).await?.unwrap_or_default() {
        let acls::AclRow { permission, resource_type, pattern_type, resource_name, host, .. } = &row;
        let name = format!("{permission} {resource_type}:{pattern_type}:{resource_name} from {host}");
        principals.entry(row.principal).or_default().push((name, file(row.operations.join(", "))));
    }
    Ok(principals.into_iter().map(|(name, rules)| (name, Node::Directory(rules))).collect())
}

fn quota(quotas: quotas::Quotas) -> (String, Node) {
    let parts = [("ip", "ip"), ("user", "user"), ("client-id", "clientId")].into_iter().filter_map(
        |(kind, shown)| {
            let name = quotas.entity.get(kind)?.as_deref().unwrap_or_default();
            Some(format!("{shown}({})", name.replace('\\', "\\\\").replace('(', "\\(").replace(')', "\\)")))
        },
    );
    let name = parts.collect::<Vec<_>>().join("_");
    let values =
        quotas.values.into_iter().filter_map(|(key, value)| Some((key, file(format!("{:?}", value?)))));
    (name, Node::Directory(values.collect()))
}

fn scram(users: &users::Users) -> Children {
    let mechanisms = users::MECHANISMS.map(|(number, mechanism)| {
        let users = users.iter().filter_map(|(name, infos)| {
            let info = infos.iter().find(|info| info.mechanism == number)?;
            Some((name.clone(), file(json!({ "iterations": info.iterations }))))
        });
        (mechanism, Node::Directory(users.collect()))
    });
    named(mechanisms)
}

async fn groups(admin: &Admin) -> Result<Children, Error> {
    let mut children = Vec::new();
    for broker in admin.brokers().await? {
        let connection = admin.cluster.node(NodeId(broker)).await?;
        let groups = attempt::list_groups(&connection, &GroupFilter::default()).await?;
        children.extend(groups.iter().map(|group| {
            let parts = named([
                ("coordinator", file(broker)),
                ("offsets", Node::Remote(Source::Offsets(group.group_id.clone()))),
                ("protocolType", file(&group.protocol_type)),
                ("state", file(&group.group_state)),
                ("type", file(&group.group_type)),
            ]);
            (group.group_id.clone(), Node::Directory(parts))
        }));
    }
    Ok(children)
}

/// Unlike `Admin::group_offsets`, this shows negative offsets too.
async fn offsets(admin: &Admin, group: &str) -> Result<Children, Error> {
    let request = OffsetFetchRequest { group_id: Str::from(group), topics: None, ..Default::default() };
    let coordinator = admin.cluster.coordinator(CoordinatorKind::Group, group).await?;
    let response = coordinator.call_at_most(&request, OFFSET_FETCH_VERSION).await?;
    Error::check(response.error_code, None)?;
    let topics = response.topics.iter().map(|topic| {
        let offsets =
            topic.partitions.iter().map(|one| (one.partition_index.to_string(), file(one.committed_offset)));
        (topic.name.to_string(), Node::Directory(offsets.collect()))
    });
    Ok(topics.collect())
}
