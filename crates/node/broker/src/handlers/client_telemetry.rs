//! GetTelemetrySubscriptions and PushTelemetry. Shard 0 answers them for all shards, so a client keeps its state when
//! it reconnects, and a single memory limit covers the whole broker.

use actor::call::Call;
use actor::config::NodeConfig;
use actor::event::{Level, ShardId};
use actor::message::Message;
use metadata::image::ConfigResource;
use protocol::{Request, Response, Str};
use telemetry::{Client, Receiver, Subscription};

use super::Broker;
use crate::runtime::{Answer, Turn};

const OWNER: ShardId = ShardId(0);

pub(super) fn receiver(id: ShardId, node: &NodeConfig) -> Option<Receiver> {
    (id == OWNER).then(|| Receiver::new(node.settings.telemetry_max_bytes))
}

impl Broker {
    pub(super) fn handle_telemetry(&mut self, turn: &mut Turn, call: Call, request: Request) -> Answer {
        let Some(connection) = self.requests.connections.get(&call.connection) else { return Answer::Close };
        let unknown = (Str::from_static("unknown"), Str::from_static("unknown"));
        let (software_name, software_version) = connection.software.as_deref().cloned().unwrap_or(unknown);
        let client = Client {
            id: connection.client_id.clone().unwrap_or_default(),
            software_name,
            software_version,
            address: connection.peer,
            principal: connection.principal.clone(),
        };
        if let Some(response) = self.receive_telemetry(turn, &client, &request) {
            return Answer::Response(response);
        }
        turn.send(
            OWNER,
            Message::TelemetryRequest { call, client: Box::new(client), request: Box::new(request) },
        );
        Answer::Later
    }

    /// Answers a telemetry request. Returns `None` on every shard except shard 0, which alone stores telemetry.
    pub(crate) fn receive_telemetry(
        &mut self,
        turn: &mut Turn,
        client: &Client,
        request: &Request,
    ) -> Option<Response> {
        let (receiver, now_us) = (self.telemetry.as_mut()?, turn.now.monotonic_us);
        match request {
            Request::GetTelemetrySubscriptions(request) => {
                Some(receiver.subscribe(now_us, client, request.client_instance_id, turn.random).into())
            }
            Request::PushTelemetry(request) => Some(receiver.push(now_us, client, request).into()),
            _ => None,
        }
    }

    /// Reads the subscriptions from the metadata image, and warns about those that cannot take effect.
    pub(crate) fn load_telemetry_subscriptions(&mut self, turn: &mut Turn) {
        let Some(receiver) = &mut self.telemetry else { return };
        receiver.subscriptions.clear();
        let all = self.cluster.image.configs.iter();
        for (resource, configs) in all.filter(|(one, _)| one.resource_type == ConfigResource::CLIENT_METRICS)
        {
            let subscription = match self.cluster.node.settings.offers_telemetry {
                true => Subscription::parse(configs),
                false => Err("this broker serves no metrics; set barnabas.metrics.listener".to_owned()),
            };
            match subscription {
                Ok(subscription) => receiver.subscriptions.push(subscription),
                Err(why) => {
                    let text =
                        format!("the client metrics subscription {} has no effect: {why}", resource.name);
                    turn.log(Level::Warning, text);
                }
            }
        }
    }
}
