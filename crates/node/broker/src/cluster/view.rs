//! The cluster as this node knows it: the newest metadata image, and lookups in it.

use std::cell::OnceCell;
use std::sync::Arc;

use actor::authorizer::{Access, Client, Operation, Refusals, Resource};
use actor::config::NodeConfig;
use actor::dynamic_configs::{DynamicConfigs, unresolved_layers};
use actor::event::ShardId;
use actor::fetch_part::TopicKey;
use metadata::configs::topic::validate_name;
use metadata::configs::{ConfigLayers, Properties, Scope, TopicConfig, Value, lookup};
use metadata::features::{KRAFT_VERSION, Release};
use metadata::image::{self, ConfigResource, Delta, MetadataImage};
use platform::{ClusterClock, Time};
use protocol::{ApiKey, ErrorCode, Str};
use replication::ActiveBrokers;
use storage::KeepLimits;
use types::{LeaderEpoch, NodeId, TopicIdPartition, Uuid};

use super::routing::shard_of;
use super::usage::OtherShards;

pub(crate) use metadata::configs::topic::is_internal;
pub(crate) use metadata::image::Partition as PartitionState;

/// The address of a broker on one listener.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub node: NodeId,
    pub host: Str,
    pub port: u16,
    pub rack: Option<Str>,
    pub fenced: bool,
}

/// A topic of the metadata image.
#[derive(Clone, Copy)]
pub(crate) struct Topic<'a>(&'a image::Topic);

impl<'a> Topic<'a> {
    pub fn id(&self) -> Uuid {
        self.0.id
    }

    pub fn name(&self) -> &'a Str {
        &self.0.name
    }

    pub fn is_internal(&self) -> bool {
        is_internal(&self.0.name)
    }

    pub fn partition_count(&self) -> i32 {
        self.0.partitions.len() as i32
    }

    pub fn state(&self, partition: i32) -> Option<&'a PartitionState> {
        self.0.partitions.get(&partition).map(Arc::as_ref)
    }

    pub fn partitions(&self) -> impl Iterator<Item = (i32, &'a PartitionState)> + use<'a> {
        self.0.partitions.iter().map(|(index, state)| (*index, state.as_ref()))
    }

    pub fn partition(&self, partition: i32) -> TopicIdPartition {
        TopicIdPartition { topic_id: self.0.id, partition }
    }
}

/// Returns the error for a topic that does not exist: INVALID_TOPIC_EXCEPTION if the name is not a valid topic name,
/// and UNKNOWN_TOPIC_OR_PARTITION otherwise.
pub(crate) fn unknown_name(name: &str) -> ErrorCode {
    if validate_name(name).is_ok() {
        ErrorCode::UnknownTopicOrPartition
    } else {
        ErrorCode::InvalidTopicException
    }
}

/// The latest metadata image and the dynamic configs derived from it.
pub(crate) struct Cluster {
    pub node: Arc<NodeConfig>,
    /// The shard that has this view.
    pub shard: ShardId,
    pub other_shards: OtherShards,
    pub clock: ClusterClock,
    /// The shard has begun to shut down.
    pub is_stopping: bool,
    /// What the authorizer has refused in this turn.
    pub refusals: Refusals,
    /// Read once for each image, and only if a log is tiered.
    always_skips_uploaded: OnceCell<bool>,
    pub image: Arc<MetadataImage>,
    pub dynamic: DynamicConfigs,
    /// The finalized `kraft.version`, which is not in the metadata image.
    pub kraft_version: i16,
    /// The release of Kafka whose APIs are served at the image's feature levels.
    pub release: Release,
    /// The offset of the last image in which topics, their replicas or the racks of brokers changed.
    pub topics_changed_offset: i64,
    /// The offset of the most recent metadata image that added a topic or changed the ACLs.
    pub topic_created_offset: i64,
    pub new_partitions: super::new_partitions::NewPartitions,
    offset: i64,
}

impl Cluster {
    pub fn new(node: Arc<NodeConfig>, shard: ShardId) -> Cluster {
        let (image, dynamic) = (Arc::default(), DynamicConfigs::default());
        Cluster {
            release: Release::Kafka43 { unstable: node.settings.unstable_feature_versions_enable },
            node,
            shard,
            other_shards: OtherShards::default(),
            clock: ClusterClock::default(),
            is_stopping: false,
            refusals: Refusals::default(),
            always_skips_uploaded: OnceCell::new(),
            image,
            dynamic,
            kraft_version: 0,
            topics_changed_offset: -1,
            topic_created_offset: -1,
            new_partitions: Default::default(),
            offset: -1,
        }
    }

    pub fn replace(&mut self, image: Arc<MetadataImage>, offset: i64) -> Arc<MetadataImage> {
        self.offset = offset;
        self.always_skips_uploaded.take();
        self.release = Release::of(&image, self.node.settings.unstable_feature_versions_enable);
        let address = |image| unresolved_layers(image, &self.node).map(|layer| layer.map(Arc::as_ptr));
        // Compare the configs by pointer, not by content; the pointer changes whenever a config is set. Even setting
        // the same text again can change the resolved value, because the text may refer to a file whose content has
        // changed.
        if address(&image) != address(&self.image) {
            self.dynamic = DynamicConfigs::new(&image, &self.node);
        }
        std::mem::replace(&mut self.image, image)
    }

    /// Notes whether the new image has changed topics. Groups look at their topics again only after such a change.
    /// A new leader or in-sync set does not count, so a failover causes no work for groups.
    pub fn note_topic_changes(&mut self, old: &MetadataImage, changes: &Delta) {
        let images = [old, &*self.image];
        let has_new_replicas = |topic_id: Uuid, index: i32| {
            let [before, after] =
                images.map(|image| image.topics.partition(topic_id, index).map(|state| &state.replicas));
            before != after
        };
        let has_new_rack = |node: &i32| {
            let [before, after] = images.map(|image| image.cluster.broker(*node).map(|broker| &broker.rack));
            before != after
        };
        if !changes.topics_created.is_empty()
            || !changes.topics_deleted.is_empty()
            || changes.brokers.iter().any(has_new_rack)
            || changes
                .partitions
                .iter()
                .any(|(id, indexes)| indexes.iter().any(|index| has_new_replicas(*id, *index)))
        {
            self.topics_changed_offset = self.offset;
        }
        if !changes.topics_created.is_empty() {
            self.topic_created_offset = self.offset;
        }
    }

    /// Returns whether a topic has got more partitions.
    pub fn note_new_partitions(&mut self, old: &MetadataImage, changes: &Delta, now_us: u64) -> bool {
        // Before its registration, a broker replays metadata of any age.
        if old.cluster.broker(self.node.node_id.0).map(|broker| broker.epoch) != Some(self.broker_epoch()) {
            self.new_partitions = Default::default();
            return false;
        }
        self.new_partitions.update(old, &self.image, changes, now_us)
    }

    /// Makes groups match their regular expressions again, because other topics may now be visible to their members.
    pub fn note_visibility_change(&mut self) {
        (self.topics_changed_offset, self.topic_created_offset) = (self.offset, self.offset);
    }

    /// Whether the client may describe the topic.
    pub fn is_visible(&self, topic: &str, client: Client<'_>) -> bool {
        let authorizer = self.node.settings.authorizer.as_ref();
        authorizer.is_none_or(|one| {
            one.allows(&self.image.acls, client, Operation::Describe, Resource::Topic(topic))
        })
    }

    /// The last offset of the metadata log that is in the image.
    pub fn offset(&self) -> i64 {
        self.offset
    }

    pub fn topic_by_name(&self, name: &str) -> Option<Topic<'_>> {
        self.image.topics.by_name(name).map(|topic| Topic(topic))
    }

    pub fn topic_by_id(&self, id: Uuid) -> Option<Topic<'_>> {
        self.image.topics.by_id(id).map(|topic| Topic(topic))
    }

    /// All topics, ordered by name.
    pub fn topics(&self) -> impl Iterator<Item = Topic<'_>> {
        self.image.topics.iter().map(|topic| Topic(topic))
    }

    /// The names of the topics that do not sort before `first`, in order.
    pub fn topic_names_from<'a>(&'a self, first: &str) -> impl Iterator<Item = &'a Str> + use<'a> {
        self.image.topics.names_from(first)
    }

    /// The shard that owns this node's replica of the partition.
    pub fn owner(&self, id: &TopicIdPartition) -> Result<ShardId, ErrorCode> {
        let topic = self.topic_by_id(id.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        self.owner_in(topic, id.partition).map(|(_, owner)| owner)
    }

    fn owner_in(&self, topic: Topic<'_>, partition: i32) -> Result<(TopicIdPartition, ShardId), ErrorCode> {
        let state = topic.state(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let node = self.node.node_id.0;
        if state.leader != node && !state.replicas.contains(&node) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let id = topic.partition(partition);
        Ok((id, shard_of(&id, self.node.shards)))
    }

    pub fn resolve_name(&self, name: &str, partition: i32) -> Result<(TopicIdPartition, ShardId), ErrorCode> {
        let topic = self.topic_by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        self.owner_in(topic, partition)
    }

    /// The id of the partition, and the shard that would own it if this node had a replica.
    pub fn shard_for_name(
        &self,
        name: &str,
        partition: i32,
    ) -> Result<(TopicIdPartition, ShardId), ErrorCode> {
        let topic = self.topic_by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        topic.state(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let id = topic.partition(partition);
        Ok((id, shard_of(&id, self.node.shards)))
    }

    pub fn resolve(&self, key: &TopicKey, partition: i32) -> Result<(TopicIdPartition, ShardId), ErrorCode> {
        if key.id.is_zero() && !key.name.is_empty() {
            return self.resolve_name(&key.name, partition);
        }
        let topic = self.topic_by_id(key.id).ok_or(ErrorCode::UnknownTopicId)?;
        self.owner_in(topic, partition)
    }

    /// Whether a reassignment is adding this node to the partition's replicas.
    pub fn is_adding(&self, id: &TopicIdPartition, node: NodeId) -> bool {
        let state = self.image.topics.partition(id.topic_id, id.partition);
        state.is_some_and(|state| state.adding_replicas.contains(&node.0))
    }

    /// The error for a partition that this shard does not have: it was deleted, this node has no replica of
    /// it, or its log directory failed.
    pub fn missing_partition_error(&self, id: &TopicIdPartition) -> ErrorCode {
        match self.owner(id) {
            Ok(_) => ErrorCode::KafkaStorageError,
            Err(error) => deleted_meanwhile(error),
        }
    }

    pub fn leader_of(&self, id: &TopicIdPartition) -> Option<(NodeId, LeaderEpoch)> {
        let state = self.topic_by_id(id.topic_id)?.state(id.partition)?;
        Some((NodeId(state.leader), LeaderEpoch(state.leader_epoch)))
    }

    pub fn leader_by_key(&self, key: &TopicKey, partition: i32) -> Option<(NodeId, LeaderEpoch)> {
        let topic = match key.id.is_zero() {
            true => self.topic_by_name(&key.name),
            false => self.topic_by_id(key.id),
        };
        self.leader_of(&topic?.partition(partition))
    }

    /// Returns the brokers that are eligible to be in an ISR, with their broker epochs.
    pub fn active_brokers(&self) -> ActiveBrokers {
        let active = self.image.cluster.brokers.values().filter(|broker| broker.is_active());
        active.map(|broker| (NodeId(broker.id), broker.epoch)).collect()
    }

    pub fn is_alive(&self, node: i32) -> bool {
        self.image.cluster.broker(node).is_some_and(|broker| !broker.fenced)
    }

    /// Replicas whose broker is fenced or whose log directory is offline.
    pub fn offline_replicas(&self, state: &PartitionState) -> Vec<i32> {
        let is_online = |node: i32| {
            let broker = self.image.cluster.broker(node).filter(|broker| !broker.fenced);
            let directory = state.directory(node);
            broker.zip(directory).is_some_and(|(broker, directory)| broker.has_online_directory(directory))
        };
        state.replicas.iter().copied().filter(|node| !is_online(*node)).collect()
    }

    /// The broker epoch of `node`, if its replica is in a log directory that is offline.
    pub fn epoch_with_offline_directory(&self, state: &PartitionState, node: NodeId) -> Option<i64> {
        let broker = self.image.cluster.broker(node.0)?;
        (!broker.has_online_directory(state.directory(node.0)?)).then_some(broker.epoch)
    }

    pub fn all_endpoints(&self, listener: &str) -> Vec<Endpoint> {
        let endpoint = |broker: &Arc<image::Broker>| {
            let at = broker.endpoints.iter().find(|at| at.name.eq_ignore_ascii_case(listener))?;
            Some(Endpoint {
                node: NodeId(broker.id),
                host: at.host.clone(),
                port: at.port,
                rack: broker.rack.clone(),
                fenced: broker.fenced,
            })
        };
        self.image.cluster.brokers.values().filter_map(endpoint).collect()
    }

    pub fn alive_endpoints(&self, listener: &str) -> Vec<Endpoint> {
        let mut endpoints = self.all_endpoints(listener);
        endpoints.retain(|endpoint| !endpoint.fenced);
        endpoints
    }

    pub fn endpoints(&self, nodes: &[NodeId], listener: &str) -> Vec<Endpoint> {
        if nodes.is_empty() {
            return Vec::new();
        }
        let mut endpoints = self.alive_endpoints(listener);
        endpoints.retain(|endpoint| nodes.contains(&endpoint.node));
        endpoints
    }

    /// The broker configuration in force on this node.
    pub fn layers(&self) -> ConfigLayers<'_> {
        self.dynamic.layers(&self.node)
    }

    /// The value of a broker config that is in force on this node. The config must have a default.
    pub fn value(&self, name: &str) -> Value {
        let (row, layers) = (lookup(Scope::Broker, name).expect("the config is in the table"), self.layers());
        let given =
            [layers.broker, layers.cluster, layers.file].into_iter().filter_map(|layer| layer.get(name));
        let mut texts = given.map(String::as_str).chain(row.default_text());
        texts.find_map(|text| row.parse(text).ok()).expect("the config has a default")
    }

    pub fn number(&self, name: &str) -> i32 {
        self.value(name).as_i64().expect("the config is an int") as i32
    }

    pub fn list(&self, name: &str) -> Vec<String> {
        self.value(name).as_list().unwrap_or_default().to_vec()
    }

    /// The groups that have configs of their own, with these configs.
    pub fn group_configs(&self) -> impl Iterator<Item = (&Str, &Properties)> {
        let from = self.image.configs.range(ConfigResource::new(ConfigResource::GROUP, "")..);
        from.take_while(|(resource, _)| resource.resource_type == ConfigResource::GROUP)
            .map(|(resource, own)| (&resource.name, &**own))
    }

    /// The topic configuration in force on this node.
    pub fn topic_config(&self, topic: &str) -> TopicConfig {
        TopicConfig::effective(self.image.properties(&ConfigResource::topic(topic)), self.layers())
    }

    /// Whether the topic's partitions have the safe default of `min.insync.replicas`.
    pub fn has_default_minimum(&self, topic: &str) -> bool {
        self.image.has_default_minimum(self.image.properties(&ConfigResource::topic(topic)), self.layers())
    }

    /// `producer.id.expiration.ms`, which can be set dynamically.
    pub fn producer_id_expiration_ms(&self) -> i64 {
        const NAME: &str = "producer.id.expiration.ms";
        let text = self.dynamic_value(NAME);
        let chosen = text.and_then(|text| lookup(Scope::Broker, NAME)?.parse(text).ok()?.as_i64());
        chosen.unwrap_or(i64::from(self.node.settings.producer_id_expiration_ms))
    }

    /// `transaction.partition.verification.enable`, which can be set dynamically.
    pub fn verifies_transactions(&self) -> bool {
        let text = self.dynamic_value("transaction.partition.verification.enable");
        text.map_or(self.node.settings.transaction_partition_verification_enable, |text| {
            !text.trim().eq_ignore_ascii_case("false")
        })
    }

    /// The dynamic value of a broker config: the one set for this broker, or else the cluster-wide default.
    fn dynamic_value(&self, name: &str) -> Option<&String> {
        let layers = self.layers();
        layers.broker.get(name).or_else(|| layers.cluster.get(name))
    }

    /// Returns a function that maps a feature name to its finalized level, or to `None` if the feature is not
    /// finalized.
    pub fn finalized_features(&self) -> impl Fn(&str) -> Option<i16> + '_ {
        |name| match name {
            KRAFT_VERSION => Some(self.kraft_version).filter(|level| *level > 0),
            _ => self.image.features.get(name).copied(),
        }
    }

    #[inline]
    pub(crate) fn has_authorizer(&self) -> bool {
        self.node.settings.authorizer.is_some()
    }

    /// What a client may do in a request of this API.
    pub(crate) fn access_of<'a>(&'a self, client: Client<'a>, api_key: ApiKey) -> Access<'a> {
        let authorizer = self.node.settings.authorizer.as_deref();
        Access { authorizer, acls: &self.image.acls, client, api_key, refusals: &self.refusals }
    }

    pub(crate) fn broker_epoch(&self) -> i64 {
        self.image.cluster.broker(self.node.node_id.0).map_or(-1, |broker| broker.epoch)
    }

    /// The directory that the controller has on record for this node's replica, or `None` if this node is not
    /// a replica.
    pub(crate) fn recorded_directory(&self, id: &TopicIdPartition) -> Option<Uuid> {
        let topic = self.topic_by_id(id.topic_id)?;
        topic.state(id.partition)?.directory(self.node.node_id.0)
    }

    /// Whether a follower with an empty log skips all uploaded records, also those that its leader still has locally.
    pub fn always_skips_uploaded(&self) -> bool {
        *self
            .always_skips_uploaded
            .get_or_init(|| self.value("follower.fetch.last.tiered.offset.enable").as_bool() == Some(true))
    }

    pub(crate) fn keep_limits(&self) -> KeepLimits {
        let settings = &self.node.settings;
        KeepLimits {
            retention_ms: settings.truncated_retention_ms,
            bytes_max: u64::try_from(settings.truncated_retention_bytes).unwrap_or(0),
        }
    }

    /// The limits for a removal at this time.
    pub(crate) fn keep_limits_at(&self, now: Time) -> KeepLimits {
        let limits = self.keep_limits();
        KeepLimits { retention_ms: self.clock.extend_ms(now, limits.retention_ms), ..limits }
    }

    /// A rate of replication or of moves. Only dynamic configs set these.
    pub fn throttle_rate(&self, name: &str) -> Option<i64> {
        self.throttle_rate_of(self.node.node_id, name)
    }

    pub fn throttle_rate_of(&self, broker: NodeId, name: &str) -> Option<i64> {
        let layers = [ConfigResource::broker(broker.0), ConfigResource::cluster()];
        let given = layers.iter().find_map(|layer| self.image.properties(layer).get(name));
        given.and_then(|value| value.trim().parse().ok())
    }
}

/// The error for a topic that was deleted after a request had found it. The request may have named the topic, and its
/// client may then not know UNKNOWN_TOPIC_ID.
pub(crate) fn deleted_meanwhile(error: ErrorCode) -> ErrorCode {
    if error == ErrorCode::UnknownTopicId { ErrorCode::UnknownTopicOrPartition } else { error }
}
