//! Builds the requests in which this node describes itself to the active controller: broker registration, broker
//! heartbeat and controller registration.

use metadata::features::{
    HANDOVERS, LOG_REPORTS, LOG_REPORTS_WITH_VERIFICATION, MIRRORS, MIRRORS_WITH_TIERING, Release,
    SAFE_DEFAULTS,
};
use metadata::image::MetadataImage;
use protocol::Str;
use protocol::extensions::features::HEALTH_REPORTS;
use protocol::messages::broker_registration_request::{Feature, Listener};
use protocol::messages::{BrokerHeartbeatRequest, BrokerRegistrationRequest, ControllerRegistrationRequest};

use super::LocalBroker;
use crate::subsystems::health::NodeHealth;
use crate::subsystems::images::Images;

impl LocalBroker {
    pub fn broker_registration_request(&self) -> BrokerRegistrationRequest {
        let listener = |listener: &actor::config::Listener| Listener {
            name: Str::from(&*listener.name),
            host: Str::from(&*listener.advertised_host),
            port: listener.advertised_port,
            security_protocol: security_protocol(&listener.security_protocol),
        };
        let feature = |(name, min, max): (&'static str, i16, i16)| Feature {
            name: Str::from_static(name),
            min_supported_version: min,
            max_supported_version: max,
        };
        let mut log_dirs: Vec<_> = self.node.log_directories.iter().map(|directory| directory.id).collect();
        log_dirs.sort();
        BrokerRegistrationRequest {
            broker_id: self.node.node_id.0,
            cluster_id: Str::from(&*self.node.cluster_id),
            incarnation_id: self.incarnation_id,
            listeners: self.node.listeners.iter().filter(|one| !one.is_controller).map(listener).collect(),
            features: Release::Kafka44
                .features()
                .into_iter()
                .chain([
                    (LOG_REPORTS, 0, LOG_REPORTS_WITH_VERIFICATION),
                    (MIRRORS, 0, MIRRORS_WITH_TIERING),
                    (HANDOVERS, 0, 1),
                    (SAFE_DEFAULTS, 0, 1),
                ])
                .map(feature)
                .collect(),
            rack: self.node.rack.as_deref().map(Str::from),
            is_migrating_zk_broker: false,
            log_dirs,
            previous_broker_epoch: self.previous_epoch,
        }
    }

    /// Builds a heartbeat request for this node's broker.
    pub fn heartbeat_request(&self, epoch: i64, images: &Images) -> BrokerHeartbeatRequest {
        BrokerHeartbeatRequest {
            broker_id: self.node.node_id.0,
            broker_epoch: epoch,
            current_metadata_offset: images.current_metadata_offset(),
            want_fence: false,
            want_shut_down: self.is_leaving(),
            offline_log_dirs: self.offline_log_directories.iter().copied().collect(),
            cordoned_log_dirs: Some(self.node.cordoned_directories(images.head())),
        }
    }

    pub fn controller_registration_request(&self, health: &NodeHealth) -> ControllerRegistrationRequest {
        use protocol::messages::controller_registration_request as m;
        let listener = |listener: &actor::config::Listener| m::Listener {
            name: Str::from(&*listener.name),
            host: Str::from(&*listener.advertised_host),
            port: listener.advertised_port,
            security_protocol: security_protocol(&listener.security_protocol),
        };
        let feature = |(name, min, max): (&'static str, i16, i16)| m::Feature {
            name: Str::from_static(name),
            min_supported_version: min,
            max_supported_version: max,
        };
        let health = health.is_enabled().then_some((HEALTH_REPORTS, 0, 1));
        let extensions = health.into_iter().chain([(SAFE_DEFAULTS, 0, 1)]);
        m::ControllerRegistrationRequest {
            controller_id: self.node.node_id.0,
            incarnation_id: self.incarnation_id,
            zk_migration_ready: false,
            listeners: self.node.listeners.iter().filter(|one| one.is_controller).map(listener).collect(),
            features: extensions.chain(Release::Kafka44.features()).map(feature).collect(),
        }
    }

    /// Whether the committed metadata has the broker registration of this process. True for a node without a
    /// broker.
    pub fn is_broker_registered(&self, image: &MetadataImage) -> bool {
        let known = image.cluster.broker(self.node.node_id.0);
        !self.node.is_broker || known.is_some_and(|known| known.incarnation_id == self.incarnation_id)
    }

    /// Whether the committed metadata has the controller registration of this process.
    pub fn is_controller_registered(&self, image: &MetadataImage) -> bool {
        let known = image.cluster.controllers.get(&self.node.node_id.0);
        known.is_some_and(|known| known.incarnation_id == self.incarnation_id)
    }

    /// Whether the image shows this process. All later records were then written after its start.
    pub fn has_applied_own_start(&self, image: &MetadataImage) -> bool {
        if self.node.is_broker {
            let broker = image.cluster.broker(self.node.node_id.0);
            return broker
                .is_some_and(|broker| broker.incarnation_id == self.incarnation_id && !broker.fenced);
        }
        self.is_controller_registered(image) || !image.metadata_version().supports_controller_registration()
    }
}

fn security_protocol(name: &str) -> i16 {
    match name {
        "SSL" => 1,
        "SASL_PLAINTEXT" => 2,
        "SASL_SSL" => 3,
        _ => 0,
    }
}
