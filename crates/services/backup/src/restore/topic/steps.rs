//! Creates the topic, fills it, and opens it to producers. The same restore can repeat each step after an interruption.

use std::time::{Duration, Instant};

use client::{Admin, Properties};
use futures_util::{StreamExt, TryStreamExt, stream};
use metadata::configs::TopicConfig;
use metadata::image::ConfigResource;
use mirror::{Destination, MirroredTopic, RESTORE_SOURCE};
use mirror_rules::keys::{BOOTSTRAP_SERVERS, DISCOVERY_ENABLE, SOURCE_CLUSTER_ID};
use mirror_rules::state::{CREATION_KEY, Change, Phase, TopicEntry};
use protocol::messages::CreateTopicsRequest;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use storage::LogConfig;
use types::Uuid;

use super::{RestoredGroup, appends, groups};
use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::manifest::RETENTION_CONFIGS;
use crate::repository::Repository;
use crate::restore::plan::id_of;
use crate::restore::{Plan, PlannedPartition};
use crate::verify::PARALLEL_PARTITIONS;

const MIRROR_SETTINGS: [(&str, &str); 3] =
    [(BOOTSTRAP_SERVERS, RESTORE_SOURCE), (SOURCE_CLUSTER_ID, "backup"), (DISCOVERY_ENABLE, "false")];
/// Gets the topic's id when it has all records. A mirror without a source has no other use for this setting.
const FILLED: &str = SOURCE_CLUSTER_ID;
pub const TIMEOUT: Duration = Duration::from_secs(60);
pub const RETRY_BACKOFF: Duration = Duration::from_millis(100);

pub struct TopicOptions {
    /// The name in the backup, and the name in the cluster.
    pub topic: String,
    pub target: String,
    pub replication_factor: Option<i16>,
    /// They replace those of the backup.
    pub configs: Properties,
}

#[derive(Default)]
pub struct RestoredTopic {
    pub groups: Vec<RestoredGroup>,
    /// About restored records that retention deletes.
    pub warning: Option<String>,
}

pub struct TopicRestore<'a> {
    plan: &'a Plan,
    options: TopicOptions,
    destination: Destination,
    /// Identifies the backup and the options, so that only the same restore continues in a topic.
    mirror: String,
    is_created: bool,
    configs: Properties,
    /// Retention deletes the records before this time.
    expired_before_ms: i64,
    pub partitions: Vec<&'a PlannedPartition>,
    pub replication_factor: i16,
    pub warnings: Vec<String>,
}

impl<'a> TopicRestore<'a> {
    /// Changes nothing. Fails if the cluster would refuse the topic.
    pub async fn prepare(plan: &'a Plan, options: TopicOptions, admin: Admin, now_ms: i64) -> Result<Self> {
        if options.target.starts_with("__") {
            return Err(Error::Refused(
                "a name that begins with __ is internal. Choose another with --as".to_owned(),
            ));
        }
        let old = plan.image().topics.by_name(&options.topic).expect("the plan has checked the topic");
        let replicas = old.partitions.values().map(|partition| partition.target_replicas().len()).max();
        let mut configs = plan.image().properties(&ConfigResource::topic(&options.topic)).clone();
        configs.retain(|name, _| !name.ends_with(".replication.throttled.replicas"));
        configs.extend(options.configs.clone());
        let id = id_of(&(&plan.cluster_id, &options.target, options.replication_factor, &options.configs));
        let mut restore = TopicRestore {
            plan,
            destination: Destination { admin },
            mirror: format!("restore-{}-{id}", plan.manifest.summary.number),
            is_created: false,
            configs,
            expired_before_ms: 0,
            partitions: plan
                .partitions
                .values()
                .filter(|planned| *planned.name.topic == *options.topic)
                .collect(),
            replication_factor: options.replication_factor.unwrap_or(replicas.unwrap_or(1) as i16),
            warnings: plan.warnings.iter().cloned().chain(plan.losses()).collect(),
            options,
        };
        restore.is_created = restore.was_interrupted().await?;
        let mut effective = plan.manifest.topic_defaults.clone();
        if !restore.is_created {
            effective = restore.create(restore.configs.clone(), true).await?;
            restore.keep_retention(&effective);
            restore.create(restore.configs.clone(), true).await?;
        }
        restore.check_retention(effective, now_ms);
        Ok(restore)
    }

    /// Fails if the name belongs to any other topic than that of this restore.
    async fn was_interrupted(&self) -> Result<bool> {
        let target = self.options.target.as_str();
        let mirrors = self.destination.mirrors().await?;
        let found = mirrors.topics.iter().find(|topic| *topic.name == *target);
        let mirror =
            found.map(|topic| &topic.entry.mirror).filter(|name| mirrors.settings.contains_key(*name));
        if mirror == Some(&self.mirror) {
            return Ok(true);
        }
        if let Some(name) = mirror
            && let Some((number, _)) = name.strip_prefix("restore-").and_then(|rest| rest.split_once('-'))
        {
            return Err(Error::Refused(format!(
                "{target} has an unfinished restore, which --backup {number} with the same options continues. To give it \
                 up, delete the topic and the mirror {name}"
            )));
        }
        let topics = self.destination.admin.metadata(None).await?.topics;
        if topics.iter().any(|topic| topic.name.as_deref() == Some(target)) {
            return Err(Error::Refused(format!(
                "the topic {target} exists, and a restore never overwrites one. Choose another name with --as"
            )));
        }
        Ok(false)
    }

    /// Sets the original's defaults on the topic where this cluster has others. `effective` has this cluster's values.
    fn keep_retention(&mut self, effective: &Properties) {
        for name in RETENTION_CONFIGS {
            if self.configs.contains_key(name) {
                continue;
            }
            match self.plan.manifest.topic_defaults.get(name) {
                Some(old) if effective.get(name) == Some(old) => {}
                Some(old) => drop(self.configs.insert(name.to_owned(), old.clone())),
                None => self.warnings.push(format!(
                    "the topic gets this cluster's default of {name}, because the backup lacks the original's"
                )),
            }
        }
    }

    fn check_retention(&mut self, mut effective: Properties, now_ms: i64) {
        effective.extend(self.configs.clone());
        let config = TopicConfig::effective(&effective, self.plan.image().layers(-1, &Properties::new()));
        // With the safe defaults, which show in the syncs, the default retention counts from the restore.
        let is_kept = config.flush_messages == 1
            && effective.contains_key("flush.messages")
            && !self.configs.contains_key("retention.ms")
            && config.retention_ms == LogConfig::default().retention_ms;
        if config.cleanup_policy.delete && config.retention_ms >= 0 && !is_kept {
            self.expired_before_ms = now_ms.saturating_sub(config.retention_ms);
        }
        if self.plan.manifest.summary.time_ms < self.expired_before_ms {
            self.warnings.push(
                "the backup is older than the topic's retention.ms, so the cluster soon deletes the records. \
                 --config retention.ms=-1 keeps them".to_owned()
            );
        }
    }

    /// Returns the effective configs.
    async fn create(&self, configs: Properties, validate_only: bool) -> Result<Properties> {
        let config = |(name, value): (String, String)| CreatableTopicConfig {
            name: name.into(),
            value: Some(value.into()),
        };
        let topic = CreatableTopic {
            name: self.options.target.as_str().into(),
            num_partitions: self.partitions.len() as i32,
            replication_factor: self.replication_factor,
            configs: configs.into_iter().map(config).collect(),
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only };
        let mut effective = Properties::new();
        for result in self.destination.admin.call(&request).await?.topics {
            client::Error::check(result.error_code, result.error_message.as_ref())?;
            for config in result.configs.into_iter().flatten() {
                effective.extend(config.value.map(|value| (config.name.to_string(), value.to_string())));
            }
        }
        Ok(effective)
    }

    /// `progress` gets numbers of bytes.
    pub async fn run<B: Bucket>(
        &self,
        repository: &Repository<B>,
        progress: &dyn Fn(u64),
    ) -> Result<RestoredTopic> {
        let target = &self.options.target;
        let admin = &self.destination.admin;
        // The groups do not read a topic of another name, and would seem to lag in it forever.
        let mut offsets = groups::Offsets::new();
        if *target == self.options.topic {
            offsets = groups::read_offsets(repository, self.plan, target).await?;
        }

        if !self.is_created {
            self.create_mirrored(self.configs.clone()).await?;
        }
        let topic = self.await_topic("appear", |_| true).await?;
        let mut restored = RestoredTopic::default();
        if topic.entry.phase < Phase::Stopping {
            restored.warning = self.fill(&topic, repository, progress).await?;
            restored.groups = groups::commit(admin, offsets).await?;
            let filled = Change::setting(&self.mirror, FILLED, Some(&topic.id.to_string()));
            let stop = Change::phase(topic.id, &topic.entry.to(Phase::Stopping));
            self.destination.change(vec![filled, stop]).await?;
        } else {
            self.check_filled(&topic).await?;
        }
        self.await_topic("open to producers", |phase| phase == Phase::Stopped).await?;

        self.set_mirror(false).await?;
        Ok(restored)
    }

    /// Returns `RestoredTopic::warning`.
    async fn fill<B: Bucket>(
        &self,
        topic: &MirroredTopic,
        repository: &Repository<B>,
        progress: &dyn Fn(u64),
    ) -> Result<Option<String>> {
        let cluster = &self.destination.admin.cluster;
        let fills = stream::iter(&self.partitions)
            .map(|planned| appends::fill(cluster, topic, repository, planned, progress));
        let oldest: Vec<_> = match fills.buffer_unordered(PARALLEL_PARTITIONS).try_collect().await {
            // A restore with gaps has other batches, so it cannot continue this one.
            Err(error @ Error::Damaged { .. }) => {
                return Err(Error::Refused(format!(
                    "{error}. To restore everything else, delete the topic {} and the mirror {}, and add --skip-damaged",
                    topic.name, self.mirror
                )));
            }
            outcome => outcome?,
        };
        let has_expired = oldest.into_iter().flatten().any(|timestamp| timestamp < self.expired_before_ms);
        Ok(has_expired.then(|| {
            "some restored records are older than the topic's retention.ms, so the cluster may delete them at any time. \
             A restore with --config retention.ms=-1 keeps them".to_owned()
        }))
    }

    /// An operator's `mirror failover` also ends the mirror, but with only a part of the records.
    async fn check_filled(&self, topic: &MirroredTopic) -> Result<()> {
        let mirrors = self.destination.mirrors().await?;
        if mirrors.settings.get(&self.mirror).and_then(|settings| settings.get(FILLED))
            == Some(&topic.id.to_string())
        {
            return Ok(());
        }
        Err(Error::Refused(format!(
            "{} was failed over before its restore had finished. Delete it, or choose another name with --as",
            topic.name
        )))
    }

    async fn create_mirrored(&self, mut configs: Properties) -> Result<()> {
        self.set_mirror(true).await?;
        let entry = TopicEntry {
            phase: Phase::Mirroring,
            mirror: self.mirror.clone(),
            source_id: Uuid([0; 16]),
            uncopied: None,
        };
        configs.insert(CREATION_KEY.to_owned(), entry.to_string());
        let created = self.create(configs, false).await;
        if created.is_err() {
            // The controller refuses this if the topic was created after all.
            let _ = self.set_mirror(false).await;
        }
        created.map(drop)
    }

    async fn set_mirror(&self, exists: bool) -> Result<()> {
        let mirror = self.mirror.as_str();
        let changes =
            MIRROR_SETTINGS.map(|(key, value)| Change::setting(mirror, key, exists.then_some(value)));
        self.destination.change(changes.into()).await?;
        self.destination.await_brokers(|state| state.has_mirror(mirror) == exists).await;
        Ok(())
    }

    async fn await_topic(&self, what: &str, is_reached: impl Fn(Phase) -> bool) -> Result<MirroredTopic> {
        let deadline = Instant::now() + TIMEOUT;
        while Instant::now() < deadline {
            let topics = match self.destination.mirrors().await {
                Err(error) if error.is_retriable() => Vec::new(),
                mirrors => mirrors?.topics,
            };
            let found = topics.into_iter().find(|topic| topic.entry.mirror == self.mirror);
            if let Some(topic) = found.filter(|topic| is_reached(topic.entry.phase)) {
                return Ok(topic);
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
        Err(Error::Cluster(format!(
            "{} did not {what} in time. See: barnabas cluster status",
            self.options.target
        )))
    }
}
