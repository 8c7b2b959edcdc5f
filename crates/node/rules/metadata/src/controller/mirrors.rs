//! Changes the state of mirrors (decision 0031). The service of the mirrors and the tools decide what happens; the
//! controller makes each step atomic, and refuses those that the state does not allow.

use std::collections::BTreeSet;

use mirror_rules::keys::{self, BOOTSTRAP_SERVERS, SOURCE_CLUSTER_ID};
use mirror_rules::state::{ClientChange, Key, Phase, State, TopicEntry, Transition};
use mirror_rules::{ENDING_EPOCH_GAP, PRODUCER_IDS_MIN, first_producer_id};
use protocol::records::metadata::{MetadataRecord, ProducerIdsRecord};
use protocol::{ErrorCode, Str};
use types::Uuid;

use super::alter_configs::check_length;
use super::{ApiError, Controller};
use crate::configs::Properties;
use crate::features::MIRRORS;
use crate::image::{ConfigResource, Partition};

/// Leaves space for the elections and the endings of any cluster's life.
const LEADER_EPOCH_MAX: i32 = i32::MAX / 2;

impl Controller {
    /// The records for a client's changes. A value of `None` deletes its key.
    pub(super) fn alter_mirrors(
        &self,
        changes: Vec<(Str, Option<Str>)>,
    ) -> Result<Vec<MetadataRecord>, ApiError> {
        let before = self.image().mirrors();
        let mut after = self.image().properties(&ConfigResource::mirrors()).clone();
        let mut records = Vec::new();
        let mut changes_phase = false;
        let mut raises_epoch = false;
        for (name, value) in &changes {
            let refusal = || invalid(format!("Clients cannot set the mirrors' key {name} to this value."));
            match ClientChange::parse(name, value.as_deref()).ok_or_else(refusal)? {
                ClientChange::Delete => drop(after.remove(name.as_str())),
                ClientChange::Set(text) => {
                    check_length(text)?;
                    after.insert(name.to_string(), text.to_owned());
                }
                ClientChange::Phase(id, transition) => {
                    records.extend(self.change_phase(id, &transition)?);
                    after.insert(name.to_string(), transition.to.to_string());
                    changes_phase = true;
                }
                ClientChange::Missed { topic, partition, missed } => {
                    after.insert(name.to_string(), before.missed(topic, partition).merge(missed).to_string());
                }
                ClientChange::Epoch { epoch, .. } if epoch > LEADER_EPOCH_MAX => return Err(refusal()),
                ClientChange::Epoch { topic, partition, epoch } => {
                    records.extend(self.raise_epoch(topic, partition, epoch));
                    raises_epoch = true;
                }
            }
        }
        if raises_epoch && changes_phase {
            return Err(invalid("One request cannot change both phases and leader epochs.".to_owned()));
        }
        check_secrets_are_repeated(before, State::new(&after), &changes)?;
        self.remove_unused_keys(&mut after);
        self.check_mirrors(State::new(&after))?;
        if State::new(&after).mirrors().keys().any(|mirror| !before.has_mirror(mirror)) {
            self.check_brokers_can_mirror()?;
            records.extend(self.separate_producer_ids());
        }
        records.extend(before.records_to(State::new(&after)));
        Ok(records)
    }

    /// The record that makes a new topic a mirrored one.
    pub(super) fn mirror_new_topic(
        &self,
        id: Uuid,
        name: &str,
        entry: &str,
    ) -> Result<MetadataRecord, ApiError> {
        let is_valid = |entry: &TopicEntry| {
            entry.phase == Phase::Mirroring && self.image().mirrors().has_mirror(&entry.mirror)
        };
        let entry = TopicEntry::parse(entry).filter(is_valid);
        let entry = entry.ok_or_else(|| invalid("The topic's mirror does not exist.".to_owned()))?;
        check_name(name)?;
        Ok(entry.to_record(id))
    }

    /// Returns the records that go with the change, besides the entry's own.
    fn change_phase(&self, id: Uuid, transition: &Transition) -> Result<Vec<MetadataRecord>, ApiError> {
        let Transition { from, to } = transition;
        let unknown = || ApiError::new(ErrorCode::UnknownTopicId, "The topic has been deleted.");
        let topic = self.image().topics.by_id(id).ok_or_else(unknown)?;
        let name = &topic.name;
        let current = self.image().mirrors().topic(id);
        if current.as_ref() == Some(to) {
            return Ok(Vec::new());
        }
        let phase = current.as_ref().map(|entry| entry.phase);
        if phase != *from || !to.phase.may_follow(phase) {
            let is = phase.map_or("not mirrored", Phase::name);
            return Err(invalid(format!("The topic {name} is {is}, so it cannot be {}.", to.phase.name())));
        }
        match current.filter(|entry| entry.phase != Phase::Stopped) {
            Some(entry) if entry.mirror != to.mirror || entry.source_id != to.source_id => {
                return Err(invalid(format!("The topic {name} belongs to the mirror {}.", entry.mirror)));
            }
            Some(_) => {}
            None => check_name(name)?,
        }
        if to.phase != Phase::Stopping {
            return Ok(Vec::new());
        }
        // This also fences a leader that has not seen the change: no follower fetches from it any more.
        let raised = topic.partitions.iter().map(|(index, partition)| {
            with_epoch(id, *index, partition, partition.leader_epoch.saturating_add(ENDING_EPOCH_GAP))
        });
        Ok(raised.collect())
    }

    /// A follower refuses batches whose epoch is above the partition's. A request that has become pointless is ignored.
    fn raise_epoch(&self, topic: Uuid, index: i32, epoch: i32) -> Option<MetadataRecord> {
        let is_copying = self.image().mirrors().read_only_phase(topic)?.is_copying();
        let partition = self.image().topics.partition(topic, index)?;
        (is_copying && partition.leader_epoch < epoch).then(|| with_epoch(topic, index, partition, epoch))
    }

    fn remove_unused_keys(&self, state: &mut Properties) {
        let mirrors: BTreeSet<String> = State::new(state).mirrors().into_keys().map(str::to_owned).collect();
        let is_mirrored = |(id, entry): &(Uuid, TopicEntry)| {
            entry.phase != Phase::Stopped && self.image().topics.by_id(*id).is_some()
        };
        let mirrored: BTreeSet<Uuid> =
            State::new(state).topics().filter(is_mirrored).map(|(id, _)| id).collect();
        state.retain(|key, _| match Key::parse(key) {
            Some(Key::Topic(id) | Key::Missed { topic: id, .. }) => self.image().topics.by_id(id).is_some(),
            Some(Key::Diverged { topic, .. }) => mirrored.contains(&topic),
            Some(Key::Acl { mirror, .. }) => mirrors.contains(mirror),
            _ => true,
        });
    }

    fn check_mirrors(&self, state: State<'_>) -> Result<(), ApiError> {
        for (mirror, settings) in state.mirrors() {
            if let Some(key) =
                [BOOTSTRAP_SERVERS, SOURCE_CLUSTER_ID].iter().find(|key| !settings.contains_key(**key))
            {
                return Err(invalid(format!("The mirror {mirror} needs {key}.")));
            }
            if settings[SOURCE_CLUSTER_ID] == *self.config.cluster_id {
                return Err(invalid("A cluster cannot mirror itself.".to_owned()));
            }
        }
        let is_orphan =
            |entry: &TopicEntry| entry.phase != Phase::Stopped && !state.has_mirror(&entry.mirror);
        let orphan = state.topics().find(|(_, entry)| is_orphan(entry));
        match orphan.and_then(|(id, entry)| Some((self.image().topics.by_id(id)?, entry))) {
            Some((topic, entry)) => Err(invalid(format!(
                "The topic {} needs the mirror {}. Promote the topic, fail it over or delete it first.",
                topic.name, entry.mirror
            ))),
            None => Ok(()),
        }
    }

    fn check_brokers_can_mirror(&self) -> Result<(), ApiError> {
        match self.image().cluster.brokers.values().find(|broker| !broker.features.contains_key(MIRRORS)) {
            Some(broker) => Err(invalid(format!(
                "Broker {} runs Apache Kafka or an older release, and would let producers write to mirrored topics. \
                 Upgrade or remove it first.",
                broker.id
            ))),
            None => Ok(()),
        }
    }

    /// Mirrored logs have the source's producer ids. A new producer with one of them would lose records as duplicates.
    fn separate_producer_ids(&self) -> Option<MetadataRecord> {
        let next_producer_id = first_producer_id(&self.config.cluster_id);
        let record = ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id };
        (self.image().next_producer_id < PRODUCER_IDS_MIN).then_some(MetadataRecord::ProducerIds(record))
    }
}

/// With another address, a user who may change a mirror could have its password sent to them.
fn check_secrets_are_repeated(
    before: State<'_>,
    after: State<'_>,
    changes: &[(Str, Option<Str>)],
) -> Result<(), ApiError> {
    let given: BTreeSet<&str> = changes.iter().map(|(name, _)| name.as_str()).collect();
    let changed_client = |name: &&str| match Key::parse(name) {
        Some(Key::Setting { mirror, key }) if !keys::OWN.contains(&key) => Some(mirror.to_owned()),
        _ => None,
    };
    let changed: BTreeSet<String> = given.iter().filter_map(changed_client).collect();
    for (name, _) in before.entries() {
        if let Key::Setting { mirror, key } = name
            && changed.contains(mirror)
            && after.has_mirror(mirror)
            && !keys::is_public(key)
            && !given.contains(name.to_string().as_str())
        {
            return Err(invalid(format!(
                "A change of the connection to the source must set {key} again. Pass the whole file with --source-config."
            )));
        }
    }
    Ok(())
}

fn with_epoch(topic: Uuid, index: i32, partition: &Partition, leader_epoch: i32) -> MetadataRecord {
    let partition_epoch = partition.partition_epoch.saturating_add(1);
    let raised = Partition { leader_epoch, partition_epoch, ..partition.clone() };
    MetadataRecord::Partition(raised.to_record(topic, index))
}

fn check_name(topic: &str) -> Result<(), ApiError> {
    match topic.starts_with("__") {
        true => Err(invalid(format!("{topic} is an internal topic, and cannot be mirrored."))),
        false => Ok(()),
    }
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
