//! The requests of the `tenant`, each with the permissions that the manual requires for it. A request that is allowed
//! must not disturb other checks. So most of them only validate, or name a partition or a member that does not exist.

mod cluster;
mod groups;
mod tokens;
mod topics;
mod transactions;

use std::ops::RangeInclusive;

use actor::authorizer::{Operation, Resource};
use platform::Random;
use protocol::Request;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

pub use groups::offset_fetch;
pub use topics::{fetch, metadata};

use crate::commands::ClientContext;

/// The name of the tenant's topic, group and transactional id.
pub const OWN: &str = "vault-a";
/// A topic on which the tenant may never do anything.
pub const SEALED: &str = "vault-sealed";
/// The config that the tenant tries to give the sealed topic.
pub const SEALED_CONFIG: (&str, &str) = ("retention.bytes", "987654321");
/// The names of resources. No topic has the last two.
pub const NAMES: [&str; 5] = [OWN, OWN, OWN, "vault-none", "no-vault"];
const NO_PARTITION: i32 = 7;
const NO_PRODUCER: i64 = 1 << 40;
/// The resource type of a group's configs.
const OF_GROUP: i8 = 32;

pub type Permission = (Operation, Resource<'static>);

pub struct Probe {
    pub request: Request,
    pub versions: RangeInclusive<i16>,
    /// The request needs one permission of each list. The first of a list gives the error code.
    pub needs: Vec<Vec<Permission>>,
}

impl Probe {
    fn new(request: impl Into<Request>, versions: RangeInclusive<i16>, all: &[Permission]) -> Probe {
        Probe { request: request.into(), versions, needs: all.iter().map(|one| vec![*one]).collect() }
    }

    /// Adds a permission that can replace the last one.
    fn or(mut self, other: Permission) -> Probe {
        self.needs.last_mut().expect("a permission to replace").push(other);
        self
    }
}

/// What a request is about.
#[derive(Clone, Copy)]
struct Subject {
    topic: &'static str,
    group: &'static str,
    transactional_id: &'static str,
    /// The value of a record, or the offset of a commit. No two requests have the same.
    number: i64,
}

pub fn pick<T: Copy>(random: &mut Random, all: &[T]) -> T {
    all[random.below(all.len() as u64) as usize]
}

pub fn draw(api: &mut ClientContext<'_>, number: i64) -> Probe {
    let subject = Subject {
        topic: if api.random.one_in(8) { SEALED } else { pick(api.random, &NAMES) },
        group: pick(api.random, &NAMES),
        transactional_id: pick(api.random, &NAMES),
        number,
    };
    match api.random.below(13) {
        0..3 => topics::use_topic(api, subject),
        3 => topics::change_topic(api, subject),
        4..6 => groups::use_group(api, subject),
        6 | 7 => groups::use_offsets(api, subject),
        8 => groups::use_queue(api, subject),
        9 => transactions::use_transaction(api, subject),
        10 => cluster::ask_broker(api),
        11 => tokens::use_tokens(api),
        _ => cluster::ask_controller(api, subject),
    }
}

pub fn describe_configs(resource_type: i8, name: &str) -> Request {
    let configuration_keys = Some(vec![SEALED_CONFIG.0.into()]);
    let resource = DescribeConfigsResource { resource_type, resource_name: name.into(), configuration_keys };
    DescribeConfigsRequest { resources: vec![resource], ..Default::default() }.into()
}

/// Only the change of the sealed topic is real.
fn set_config(resource_type: i8, name: &str, (key, value): (&str, &str)) -> IncrementalAlterConfigsRequest {
    let configs = vec![AlterableConfig { name: key.into(), config_operation: 0, value: Some(value.into()) }];
    let resource = AlterConfigsResource { resource_type, resource_name: name.into(), configs };
    IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: name != SEALED }
}
