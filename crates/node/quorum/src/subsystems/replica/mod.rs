//! This node's replica of the metadata log: raft, the log that it writes, and its connections to the other nodes.

mod flush;
mod log_meter;
mod metrics;
mod network;
mod other_clusters;
mod other_history;
mod outage;
mod snapshot_schedule;
mod steps;

use std::collections::BTreeMap;
use std::sync::Arc;

use actor::config::NodeConfig;
use actor::peers::{PeerConnections, PeerSettings};
use bytes::Bytes;
use metadata::configs::StaticConfig;
use metadata::image::Loader;
use platform::{Random, Time};
use raft::{Output, Raft, RaftLog, RoleName, VoterSet};
use types::Offset;

use crate::log::load::load;
use crate::log::metadata_log::MetadataLog;
use crate::rpc::caller::Caller;
use flush::Flushing;
use log_meter::LogMeter;
use other_clusters::OtherClusters;
use other_history::HistoryWarnings;
use outage::Outage;
use snapshot_schedule::SnapshotSchedule;

pub(crate) use steps::RaftEvent;

/// Only this type writes the metadata log and passes inputs to raft. An error that a method returns as a `String` is
/// fatal for the node.
#[derive(Debug)]
pub(crate) struct Replica {
    node: Arc<NodeConfig>,
    log: MetadataLog,
    raft: Raft,
    /// Raft outputs that the actor has not processed yet.
    outputs: Vec<Output>,
    high_watermark: Offset,
    /// With the records below this offset, the node has all metadata that existed at its start. `None` until the node
    /// has heard from a leader or has become the active controller.
    loaded_at: Option<Offset>,
    /// The high watermark in the last response to a fetch.
    leader_high_watermark: Option<Offset>,
    /// Raft's connections to the other nodes. The token of each request is its raft correlation id.
    network: PeerConnections<u64>,
    request_timeout_ms: u64,
    /// Callers of the requests that raft has not answered yet, by token.
    asked: BTreeMap<u64, Caller>,
    last_token: u64,
    flushing: Flushing,
    snapshot_schedule: SnapshotSchedule,
    log_meter: LogMeter,
    other_clusters: OtherClusters,
    outage: Option<Outage>,
    history_warnings: HistoryWarnings,
}

impl Replica {
    /// Starts raft on a log that was just opened. `random` is for the connections.
    pub fn start(
        node: Arc<NodeConfig>,
        config: &StaticConfig,
        mut log: MetadataLog,
        lost_end: Option<Offset>,
        options: raft::StartOptions,
        random: Random,
        now: Time,
    ) -> Result<Replica, raft::Fatal> {
        let mut outputs = Vec::new();
        let mut raft = Raft::start(options, now, &mut log, &mut outputs)?;
        if let Some(end) = lost_end {
            raft.on_records_lost(
                end,
                now,
                config.i64(metadata::controller::RECOVERY_TIMEOUT).cast_unsigned(),
            );
        }
        let settings = PeerSettings::new(format!("raft-client-{}", node.node_id), network::LANE);
        let request_timeout_ms = config.i64("controller.quorum.request.timeout.ms");
        Ok(Replica {
            network: PeerConnections::new(settings, random),
            request_timeout_ms: u64::try_from(request_timeout_ms).unwrap_or(2000),
            snapshot_schedule: SnapshotSchedule::new(config, now.wall_ms),
            log_meter: LogMeter::new(log.end_offset()),
            node,
            log,
            raft,
            outputs,
            high_watermark: Offset(0),
            loaded_at: None,
            leader_high_watermark: None,
            asked: BTreeMap::new(),
            last_token: 0,
            flushing: Flushing::default(),
            other_clusters: OtherClusters::default(),
            outage: None,
            history_warnings: HistoryWarnings::default(),
        })
    }

    pub fn raft(&self) -> &Raft {
        &self.raft
    }

    pub fn log(&self) -> &MetadataLog {
        &self.log
    }

    #[cfg(test)]
    pub fn log_mut(&mut self) -> &mut MetadataLog {
        &mut self.log
    }

    /// The highest one that this process has known. Raft's own is `None` at the start of an epoch.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The offset up to which records are both committed and durable on this node. Shards only receive records below
    /// it, because they act on what they receive. For example, if a shard created a topic's log and a power failure
    /// then lost the topic's record, the log would be treated as a stray after the restart.
    pub fn committed_and_durable(&self) -> Offset {
        self.high_watermark.min(self.raft.flushed())
    }

    /// An offset below which lie all records that were committed when this node last heard from the leader. `None`
    /// while a new leader does not know that yet.
    pub fn committed_at_leader(&self) -> Option<Offset> {
        match self.raft.role() {
            RoleName::Leader => self.raft.high_watermark(),
            _ => self.leader_high_watermark,
        }
    }

    /// Whether the records below `applied` have all metadata that existed when this node started.
    pub fn is_loaded(&self, applied: Offset) -> bool {
        self.loaded_at.is_some_and(|offset| applied >= offset)
    }

    /// Called when this node has become the active controller, and thus lacks no record.
    pub fn on_activated(&mut self, applied: Offset) {
        debug_assert!(
            self.raft.epoch_start().is_some_and(|start| start < applied),
            "it has all earlier records"
        );
        self.loaded_at = Some(applied);
    }

    pub fn read(&mut self, offset: Offset, bytes_max: usize) -> Result<Bytes, String> {
        self.log.read(offset, bytes_max).map_err(|error| error.to_string())
    }

    /// Returns the metadata state of the newest snapshot, and the offset from which replay continues.
    pub fn load_snapshot(&mut self) -> Result<(Loader, Offset), String> {
        let (loader, offset, _) =
            load(&mut self.log, VoterSet::default()).map_err(|error| error.to_string())?;
        Ok((loader, offset))
    }

    pub fn is_stopped(&self) -> bool {
        self.flushing.is_idle() && self.raft.is_stopped()
    }

    pub fn close(&mut self) -> Result<(), String> {
        debug_assert!(self.is_stopped(), "raft would write to a closed log");
        self.log.close().map_err(|error| format!("cannot close the metadata log: {error}"))
    }
}
