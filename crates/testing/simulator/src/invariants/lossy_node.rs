//! Invariants of the demotion for packet loss. In every run, no broker is named for it unless its links alone lose
//! packets. If they do, in a calm cluster:
//!
//! - the broker is named in time, leads no partition that has another in-sync replica, and is in no ISR that can spare it;
//! - a controller neither takes its verdict back nor readmits the broker while the loss lasts, but does so afterwards;
//! - the broker leaves no ISR that then has fewer than two replicas or `min.insync.replicas`, unless it lags.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::controller::Health;
use metadata::image::MetadataImage;

use super::sick_nodes::chosen_minimum;

/// By then the decisions from before the verdict are committed.
const COMMIT_US: u64 = 3_000_000;

#[derive(Default)]
pub struct LossyNode {
    /// The only broker that may be named.
    broker: Option<i32>,
    pub loses_packets: bool,
    /// The epoch of the newest controller, if that names the broker.
    named_in_epoch: Option<i32>,
    /// When a check first found it named by that controller.
    named_at: Option<u64>,
    /// Whether the broker has been seen named, and with nothing that it should give up.
    pub is_relieved: bool,
    /// The metadata of the last check.
    image: Option<Arc<MetadataImage>>,
    /// The partitions whose leaders have asked to shrink the ISR.
    lagging: BTreeSet<String>,
}

impl LossyNode {
    pub fn new(broker: i32) -> LossyNode {
        LossyNode { broker: Some(broker), ..LossyNode::default() }
    }

    pub fn is_named(&self) -> bool {
        self.named_in_epoch.is_some()
    }

    pub fn on_warning(&mut self, text: &str) {
        if let Some((partition, _)) = text.split_once(": some followers lag") {
            self.lagging.insert(partition.to_owned());
        }
    }

    /// Called after each step of the newest active controller.
    pub fn check_verdicts(
        &mut self,
        epoch: i32,
        image: &MetadataImage,
        health: &Health,
    ) -> Result<(), String> {
        for id in image.cluster.brokers.keys().filter(|id| Some(**id) != self.broker) {
            if let Some(evidence) = health.packet_loss(*id) {
                return Err(format!("broker {id} is wrongly named for packet loss: {evidence}"));
            }
        }
        let Some(id) = self.broker else { return Ok(()) };
        let was_named = self.named_in_epoch == Some(epoch);
        self.named_in_epoch = health.packet_loss(id).map(|_| epoch);
        if !was_named {
            self.named_at = None;
        }
        let has_peers = image.cluster.brokers.values().all(|broker| broker.is_active());
        if was_named && !self.is_named() && self.loses_packets && has_peers {
            return Err(format!("broker {id} counts as recovered while its links lose packets"));
        }
        Ok(())
    }

    pub fn check_in_sync_sets(&mut self, now_us: u64, image: &Arc<MetadataImage>) -> Result<(), String> {
        let before = self.image.replace(image.clone());
        let (Some(id), Some(before)) = (self.broker, before) else { return Ok(()) };
        // A fenced broker leaves every ISR, and before the verdict it may be demoted as silent.
        if !self.is_named() || !image.cluster.is_active(id) || !before.cluster.is_active(id) {
            return Ok(());
        }
        let is_settled = now_us > *self.named_at.get_or_insert(now_us) + COMMIT_US;
        for (topic, index, now) in image.topics.partitions() {
            let Some(before) = before.topics.partition(topic.id, index) else { continue };
            let has_left = before.in_sync_replicas.contains(&id) && !now.in_sync_replicas.contains(&id);
            let is_only_change =
                now.replicas == before.replicas && now.partition_epoch == before.partition_epoch + 1;
            let has_joined = !before.in_sync_replicas.contains(&id) && now.in_sync_replicas.contains(&id);
            let is_spare = now.in_sync_replicas.len() > smallest_isr(image, &topic.name);
            if has_joined && is_only_change && is_spare && is_settled {
                return Err(format!("lossy broker {id} is back in the ISR of {}-{index}", topic.name));
            }
            if has_left && is_only_change && now.in_sync_replicas.len() < smallest_isr(image, &topic.name) {
                let name = format!("{}-{index}", topic.name);
                if !self.lagging.contains(&name) {
                    return Err(format!(
                        "the demotion of lossy broker {id} leaves {name} with too few replicas"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Called while the loss lasts, after `check_in_sync_sets`.
    pub fn check_demotion(&mut self, is_overdue: bool) -> Result<(), String> {
        let (Some(id), Some(image)) = (self.broker, &self.image) else { return Ok(()) };
        let held = image.topics.partitions().find(|(topic, _, partition)| {
            let isr = &partition.in_sync_replicas;
            let is_spare = isr.contains(&id) && isr.len() > smallest_isr(image, &topic.name);
            is_spare || (partition.leader == id && isr.len() > 1)
        });
        self.is_relieved |= self.is_named() && held.is_none();
        match held {
            _ if self.is_relieved || !is_overdue => Ok(()),
            Some((topic, index, _)) if self.is_named() => {
                Err(format!("lossy broker {id} still holds up {}-{index}", topic.name))
            }
            _ => Err(format!("lossy broker {id} is not named")),
        }
    }
}

fn smallest_isr(image: &MetadataImage, topic: &str) -> usize {
    chosen_minimum(image, topic).unwrap_or(2).max(2)
}
