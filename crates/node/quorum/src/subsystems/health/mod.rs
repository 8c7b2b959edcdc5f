//! The health of nodes: this node's own, that of the other brokers, and that of the quorum's leader (decision 0020).
//!
//! The server's watcher reports late shards, and the shards report slow syncs and full disks. `own_health`
//! adds the syncs of the metadata log, and its report goes out with each heartbeat. On the active controller,
//! `early_fencing` probes silent brokers, and crate `metadata` judges and demotes them. Voters replace a
//! silent leader (`silent_leader`).

pub(crate) mod clocks;
mod dead_broker_detection;
mod early_fencing;
mod isolation;
mod own_health;
mod reachability;
mod silent_leader;

use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::Event;
use actor::turn::Turn;
use metadata::configs::StaticConfig;
use metadata::controller::RecentPeak;
use metadata::image::MetadataImage;

use dead_broker_detection::DeadBrokerDetection;
use early_fencing::EarlyFencing;
use own_health::OwnHealth;
use silent_leader::SilentLeader;

pub(crate) use dead_broker_detection::DeadBroker;
pub(crate) use early_fencing::Judgement;
pub(crate) use isolation::Isolation;

#[derive(Debug)]
pub(crate) struct NodeHealth {
    node: Arc<NodeConfig>,
    config: Arc<StaticConfig>,
    /// `barnabas.early.fencing.timeout.ms`
    timeout_ms: i64,
    /// The recent peak of this node's own delays.
    peak: RecentPeak,
    own: OwnHealth,
    dead_brokers: DeadBrokerDetection,
    early_fencing: EarlyFencing,
    silent_leader: SilentLeader,
}

impl NodeHealth {
    pub fn new(node: Arc<NodeConfig>, config: Arc<StaticConfig>) -> NodeHealth {
        let probe_timeout_ms = u64::try_from(config.i64("barnabas.broker.probe.timeout.ms")).unwrap_or(0);
        NodeHealth {
            timeout_ms: config.i64("barnabas.early.fencing.timeout.ms"),
            node,
            config,
            peak: RecentPeak::default(),
            own: OwnHealth::default(),
            dead_brokers: DeadBrokerDetection::new(probe_timeout_ms),
            early_fencing: EarlyFencing::default(),
            silent_leader: SilentLeader::default(),
        }
    }

    /// Whether this node sends and judges health reports.
    pub fn is_enabled(&self) -> bool {
        self.timeout_ms > 0
    }

    /// Handles the event if it concerns a probe or a reachability check. Otherwise returns it to the caller. Here and
    /// in other methods, `active` is the image of the active controller, if it runs on this node.
    pub fn on_event(
        &mut self,
        event: Event,
        active: Option<&MetadataImage>,
        turn: &mut Turn<'_>,
    ) -> Option<Event> {
        let event = self.on_probe_event(event, active, turn)?;
        self.early_fencing.on_event(event, turn)
    }
}
