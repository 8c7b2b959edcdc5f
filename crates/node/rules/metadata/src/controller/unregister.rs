//! UnregisterBroker and UnregisterController (KIP-1312). A broker may still be running; its requests then fail because
//! its epoch is stale.

use protocol::messages::{
    UnregisterBrokerRequest, UnregisterBrokerResponse, UnregisterControllerRequest,
    UnregisterControllerResponse,
};
use protocol::records::metadata::{MetadataRecord, UnregisterBrokerRecord, UnregisterControllerRecord};
use protocol::{ErrorCode, Str};

use super::broker_events::RemovalReason;
use super::{Controller, Outcome};

impl Controller {
    pub fn unregister_broker(&self, request: &UnregisterBrokerRequest) -> Outcome<UnregisterBrokerResponse> {
        let mut response = UnregisterBrokerResponse::default();
        let Some(broker) = self.image().cluster.broker(request.broker_id) else {
            response.error_code = ErrorCode::BrokerIdNotRegistered.code();
            let message = format!("Broker ID {} is not currently registered", request.broker_id);
            response.error_message = Some(Str::from(message));
            return Outcome::without_records(response);
        };
        let mut records = self.remove_from_isrs(broker.id, RemovalReason::Fenced, true);
        records.push(MetadataRecord::UnregisterBroker(UnregisterBrokerRecord {
            broker_id: broker.id,
            broker_epoch: broker.epoch,
        }));
        Outcome::splittable(records, response)
    }

    /// Forgets a controller's registration. A voter keeps it, because it says which feature levels that voter can run
    /// (KAFKA-20865).
    pub fn unregister_controller(
        &self,
        request: &UnregisterControllerRequest,
    ) -> Outcome<UnregisterControllerResponse> {
        let controller_id = request.controller_id;
        let (error, message) = if controller_id == self.config.node_id {
            (ErrorCode::InvalidRequest, "Controller cannot unregister itself while it is active.".to_owned())
        } else if self.config.voters.contains(&controller_id) {
            (
                ErrorCode::InvalidRequest,
                format!("Cannot unregister controller {controller_id} because it is part of the voter set."),
            )
        } else if !self.metadata_version().supports_controller_unregistration() {
            (
                ErrorCode::UnsupportedVersion,
                "The current MetadataVersion is too old to support controller unregistration.".to_owned(),
            )
        } else if !self.image().cluster.controllers.contains_key(&controller_id) {
            (
                ErrorCode::ControllerIdNotRegistered,
                format!("Controller ID {controller_id} is not currently registered."),
            )
        } else {
            let record = MetadataRecord::UnregisterController(UnregisterControllerRecord { controller_id });
            return Outcome::atomic(vec![record], UnregisterControllerResponse::default());
        };
        Outcome::without_records(UnregisterControllerResponse {
            error_code: error.code(),
            error_message: Some(message.into()),
            ..Default::default()
        })
    }
}
