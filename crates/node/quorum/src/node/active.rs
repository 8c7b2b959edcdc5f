//! Makes this node the active controller, and appends the records that the controller generates to the metadata log.

use actor::event::Level;
use actor::turn::Turn;
use metadata::controller::{Context, Controller, ControllerConfig, Outcome, RECORDS_MAX, new_cluster_record};
use metadata::features::{METADATA_VERSION, MetadataVersion};
use metadata::image::MetadataImage;
use protocol::records::metadata::MetadataRecord;
use raft::{RaftLog, RoleName};
use types::LeaderEpoch;

use super::Quorum;
use crate::clock::monotonic_ms;
use crate::log::batches;

/// The state that exists only while this node is the active controller.
#[derive(Debug)]
pub(super) struct Active {
    pub controller: Controller,
    pub epoch: LeaderEpoch,
    /// The token buckets of the `controller_mutation_rate` quota.
    pub mutations: quota::Ledger,
    /// When expired delegation tokens are removed next.
    pub token_sweep_us: u64,
    /// The ACLs have not changed after this offset.
    pub acls_changed_offset: i64,
}

impl Active {
    pub fn image(&self) -> &MetadataImage {
        self.controller.image()
    }
}

impl Quorum {
    /// Makes this node the active controller as soon as it leads the quorum and has applied all records from
    /// before its epoch.
    pub(super) fn become_active_controller(&mut self, turn: &mut Turn<'_>) {
        if self.active.is_some() || self.stopping || self.replica.raft().role() != RoleName::Leader {
            return;
        }
        match self.replica.raft().epoch_start() {
            Some(start) if self.images.applied() > start => {}
            _ => return,
        }
        debug_assert!(self.acl_changes.is_empty(), "a deposed controller passes its changes of the ACLs on");
        let mut controller = Controller::new(self.controller_config(), self.images.loader().clone());
        // An earlier controller may have confirmed a change of the ACLs at any offset so far.
        let acls_changed_offset = self.images.applied().0 - 1;
        if self.node.settings.authorizer.is_some() {
            controller.acls_confirmed_offset = acls_changed_offset;
        }
        self.replica.on_activated(self.images.applied());
        let activated = controller.activate(&[&self.bootstrap[..], &[new_cluster_record()]].concat());
        let mutations = quota::Ledger::new(self.node.settings.controller_quota_windows);
        self.active = Some(Active {
            controller,
            epoch: self.replica.raft().epoch(),
            mutations,
            acls_changed_offset,
            token_sweep_us: 0,
        });
        match activated {
            Ok(outcome) => drop(self.append(outcome, turn)),
            Err(error) => return self.fail(error.to_string(), turn),
        }
        // Register the local broker before starting the broker sessions. Otherwise a session would be started for the
        // stale registration from before this node restarted.
        self.register_local_broker(turn);
        self.register_local_controller(turn);
        let Some(active) = &mut self.active else { return };
        active.controller.start_sessions(monotonic_ms(turn.now));
        self.health.pass_on_silence(&mut active.controller, turn);
        self.schedule = active.controller.schedule(monotonic_ms(turn.now));
        self.health.probe_all_brokers(active.image(), turn);
    }

    pub(super) fn become_standby(&mut self, turn: &mut Turn<'_>) {
        if self.active.take().is_some() {
            // These changes are older than the waiting ones, and must reach the next controller first.
            self.poll_acl_changes(turn);
            self.fail_waiting(turn);
            self.local_broker.on_leadership_lost(self.images.applied());
        }
    }

    fn controller_config(&self) -> ControllerConfig {
        ControllerConfig {
            node_id: self.node.node_id.0,
            cluster_id: std::sync::Arc::clone(&self.node.cluster_id),
            file: std::sync::Arc::clone(&self.config),
            kraft_version: self.replica.raft().quorum().kraft_version(),
            voters: self.replica.raft().voters().ids().map(|id| id.0).collect(),
        }
    }

    /// Runs an operation on the active controller. Returns `None` if this node is not the active controller.
    pub(super) fn decide<R>(
        &mut self,
        turn: &Turn<'_>,
        decide: impl FnOnce(&mut Controller, &mut Context<'_>) -> R,
    ) -> Option<R> {
        let next_offset = self.replica.log().end_offset().0;
        let active = self.active.as_mut()?;
        // Raft changes the voters without a metadata record.
        let voters = &mut active.controller.config.voters;
        voters.clear();
        voters.extend(self.replica.raft().voters().ids().map(|id| id.0));
        let mut context = Context {
            now_ms: monotonic_ms(turn.now),
            next_offset,
            random: &mut self.random,
            mutations: Default::default(),
        };
        Some(decide(&mut active.controller, &mut context))
    }

    /// Appends the records in `outcome`, and applies them to the controller's state without waiting for the commit.
    /// Returns the reply, and the offset that must be committed before it is sent. If there are no new records, that is
    /// the offset of the last record in the log.
    pub(super) fn append<R>(&mut self, outcome: Outcome<R>, turn: &mut Turn<'_>) -> Option<(R, i64)> {
        let chunk = if outcome.atomic { outcome.records.len() } else { RECORDS_MAX }.max(1);
        for records in outcome.records.chunks(chunk) {
            if let Err(reason) = self.append_batch(records, turn) {
                self.fail(reason, turn);
                return None;
            }
            self.active.as_ref()?;
        }
        Some((outcome.reply, self.replica.log().end_offset().0 - 1))
    }

    /// Runs an operation and appends its records, if this node is the active controller.
    pub(super) fn decide_and_append<R>(
        &mut self,
        turn: &mut Turn<'_>,
        decide: impl FnOnce(&mut Controller, &mut Context<'_>) -> Outcome<R>,
    ) -> Option<R> {
        let outcome = self.decide(turn, decide)?;
        self.append(outcome, turn).map(|(reply, _)| reply)
    }

    fn append_batch(&mut self, records: &[MetadataRecord], turn: &mut Turn<'_>) -> Result<(), String> {
        let base = self.replica.log().end_offset();
        debug_assert!(self.active.is_some(), "only the active controller decides records");
        let Some(active) = self.active.as_mut() else { return Ok(()) };
        let version = batch_version(active.image(), records);
        let batch = batches::data_batch(records, version, base, active.epoch, turn.now.wall_ms)
            .map_err(|error| error.to_string())?;
        for (offset, record) in (base.0..).zip(records) {
            if matches!(
                record,
                MetadataRecord::AccessControlEntry(_) | MetadataRecord::RemoveAccessControlEntry(_)
            ) {
                active.acls_changed_offset = offset;
            }
            let applied = active.controller.replay(record, offset);
            applied.map_err(|error| {
                format!(
                    "the controller created an invalid metadata record, {} at offset {offset}: {error}. This is a \
                     bug in Barnabas",
                    record.name()
                )
            })?;
        }
        match self.replica.append(active.epoch, &batch, turn.now)? {
            Some(last) => {
                debug_assert_eq!(
                    last.0 + 1,
                    base.0 + records.len() as i64,
                    "the replayed offsets are the log's"
                );
                Ok(())
            }
            None => {
                turn.log(
                    Level::Warning,
                    "this node is no longer the active controller; changes that it had not written yet are refused \
                     and can be sent again"
                        .into(),
                );
                self.become_standby(turn);
                Ok(())
            }
        }
    }
}

/// The `metadata.version` in which to encode records. The first batch of a restored cluster sets it, and has partitions too.
fn batch_version(image: &MetadataImage, records: &[MetadataRecord]) -> MetadataVersion {
    let level = |record: &MetadataRecord| match record {
        MetadataRecord::FeatureLevel(one) if one.name == METADATA_VERSION => {
            Some(MetadataVersion(one.feature_level))
        }
        _ => None,
    };
    image
        .finalized_metadata_version()
        .or_else(|| records.iter().find_map(level))
        .unwrap_or(MetadataVersion::MINIMUM)
}

/// Borrows only this field of the actor, so that a subsystem can be borrowed next to it.
pub(super) fn controller_of(active: &mut Option<Active>) -> Option<&mut Controller> {
    active.as_mut().map(|active| &mut active.controller)
}
