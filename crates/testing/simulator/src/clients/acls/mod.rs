//! Every fifth seed has an authorizer. The `operator` gives the `guest`s a permission on one topic and takes it away
//! again, while their requests run. The nodes are super users. All other clients are `User:ANONYMOUS`, which an ACL
//! allows that topic, and `allow.everyone.if.no.acl.found` everything else. The `rule_maker` draws random ACLs of every
//! kind for the `tenant`, which tries most requests. Runs with a queue also have a `share_guest`.

mod guest;
mod operator;
mod probes;
mod rule_maker;
mod share_guest;
mod tenant;
mod verdicts;

use std::sync::Arc;

use actor::authorizer::Authorizer;
use metadata::configs::authorizer::{ALLOW_EVERYONE, CLASS_NAME, STANDARD_AUTHORIZER, SUPER_USERS};
use platform::Random;
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use records::{BatchBuilder, BatchOptions};
use types::Uuid;

use super::Program;
use crate::commands::ClientContext;
use crate::invariants::access_rules::{TENANT, TENANT_ADDRESS};
use crate::world::{Client, SECOND, World, WorldEvent};

pub const GUEST: &str = "User:guest";
/// The principal of nodes, and of all connections to the controllers' listener.
pub const SUPER_USER: &str = "User:node";

pub const TOPIC: &str = "guarded";
/// The partitions that the guests use. The topic has one more, `QUIET_PARTITION`.
const PARTITIONS: i32 = 3;
/// Only the operator writes to this partition, so a fetch of it nearly always waits.
const QUIET_PARTITION: i32 = PARTITIONS;
/// The share group of the `share_guest`. Every principal may use it.
const SHARE_GROUP: &str = "guests";
const GUESTS: usize = 3;

/// The authorizer of a seed.
pub fn authorizer(seed: u64) -> Option<Arc<Authorizer>> {
    let properties = [(CLASS_NAME, STANDARD_AUTHORIZER), (SUPER_USERS, SUPER_USER), (ALLOW_EVERYONE, "true")];
    let properties = properties.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    Authorizer::from_properties(&properties).filter(|_| seed % 5 == 3).map(Arc::new)
}

/// The address from which a principal connects.
pub fn address_of(principal: Option<&str>) -> [u8; 4] {
    if principal == Some(TENANT) { TENANT_ADDRESS } else { [127, 0, 0, 1] }
}

pub fn add_clients(world: &mut World, seed: u64) {
    if authorizer(seed).is_none() {
        return;
    }
    world.model.permissions.has_authorizer = true;
    if world.model.is_cluster {
        world.schedule(3 * SECOND, WorldEvent::AclRace);
    }
    let mut random = Random::new(seed ^ 0x0ac1_5eed_0000_0000);
    let guests = (0..GUESTS).map(|_| Box::<guest::Guest>::default() as Box<dyn Program>);
    let mut others: Vec<Box<dyn Program>> = vec![
        Box::<operator::Operator>::default(),
        Box::<rule_maker::RuleMaker>::default(),
        Box::<tenant::Tenant>::default(),
    ];
    if super::queues::is_used(seed) {
        others.push(Box::<share_guest::ShareGuest>::default());
    }
    for program in guests.chain(others) {
        let client = world.clients.len();
        world.clients.push(Client { program, link: None, random: random.fork(), token: 0 });
        world.schedule(300_000 + random.below(SECOND), WorldEvent::Wake { client, token: 0 });
    }
}

/// Writes one record to each of the first `partitions`. Its value is the time at which it is sent.
fn produce(api: &ClientContext<'_>, topic_id: Uuid, partitions: i32) -> ProduceRequest {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(api.wall_ms, None, Some(&api.now.to_be_bytes()), &[]).expect("a small record");
    let records = batch.build().ok();
    let partition_data =
        (0..partitions).map(|index| PartitionProduceData { index, records: records.clone() }).collect();
    let topic_data = vec![TopicProduceData { name: TOPIC.into(), topic_id, partition_data }];
    ProduceRequest { acks: 1, timeout_ms: 1000, topic_data, transactional_id: None }
}
