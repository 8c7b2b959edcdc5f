//! The five requests with which brokers read and write the state of share partitions. A request is split by the
//! partitions of `__share_group_state`.

use std::collections::BTreeMap;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use coordinator::share::{Command, Reply, key_of};
use protocol::{Request, Response};

use super::Broker;
use super::coordinated::CoordinatorRequests;
use crate::cluster::InternalTopic;
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(broker: &mut Broker, turn: &mut Turn, call: Call, request: &Request) -> Answer {
    let Some(Command { api_key, group, operations }) = Command::from_request(request) else {
        return Answer::Close;
    };
    let authorized = broker.authorize(&call, Operation::ClusterAction, Resource::Cluster);
    let mut parts =
        CoordinatorRequests::new(InternalTopic::ShareGroupState, Response::Heartbeat(Default::default()));
    let (mut by_coordinator, mut outcomes) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for (id, operation) in operations {
        match authorized.and_then(|()| parts.partition_of(broker, &key_of(&group, &id))) {
            Ok(coordinator) => by_coordinator.entry(coordinator).or_default().push((id, operation)),
            Err(error) => outcomes.push((id, error.into())),
        }
    }
    parts.response = Reply { api_key, outcomes }.to_response();
    for (coordinator, operations) in by_coordinator {
        parts.push(coordinator, Command { api_key, group: group.clone(), operations }.to_request());
    }
    parts.send(broker, turn, call)
}
