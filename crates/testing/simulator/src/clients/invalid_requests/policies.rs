//! Requests that the operator's topic policy or a limit of the controller forbids. Every run has the policy, and no
//! other client comes near it.

use metadata::acl::{self, ALLOW, LITERAL};
use metadata::controller::RECORDS_MAX;
use protocol::ErrorCode::PolicyViolation;
use protocol::messages::CreateAclsRequest;
use protocol::messages::create_acls_request::AclCreation;

use super::configs::{OWN_TOPIC, set};
use super::row::{Call, Row, call};
use super::topics::{add_partitions, config, create};
use super::{ABSENT, TOPIC};

const PARTITIONS_MAX: i32 = 200;
const JITTER: &str = "segment.jitter.ms";
const JITTER_MAX: &str = "86400000";
const LONG_JITTER: &str = "86400001";

pub fn broker_properties() -> [(&'static str, String); 3] {
    let names = Vec::from_iter(('a'..='z').map(|letter| format!("{letter}*")));
    [
        ("barnabas.policy.topic.names", names.join(",")),
        ("barnabas.policy.topic.partitions.max", PARTITIONS_MAX.to_string()),
        ("barnabas.policy.topic.configs", format!("{JITTER}=..{JITTER_MAX}")),
    ]
}

pub fn rows() -> Vec<Row> {
    vec![
        ("capital letter", PolicyViolation, create(|t| t.name = "Capital".into())),
        ("partitions above the policy", PolicyViolation, create(|t| t.num_partitions = PARTITIONS_MAX + 1)),
        ("long jitter", PolicyViolation, create(|t| t.configs = vec![config(JITTER, Some(LONG_JITTER))])),
        ("partitions above the policy", PolicyViolation, add_partitions(&[TOPIC], PARTITIONS_MAX + 1, None)),
        ("long jitter", PolicyViolation, set(OWN_TOPIC, JITTER, LONG_JITTER)),
    ]
}

/// The rows that need an authorizer.
pub fn acl_rows() -> Vec<Row> {
    vec![("too many ACLs", PolicyViolation, create_acls(RECORDS_MAX + 1))]
}

fn create_acls(count: usize) -> Call {
    let creation = |number| AclCreation {
        resource_type: acl::TOPIC,
        resource_name: ABSENT.into(),
        resource_pattern_type: LITERAL,
        principal: format!("User:{number}").into(),
        host: "*".into(),
        operation: acl::ALL,
        permission_type: ALLOW,
    };
    call(CreateAclsRequest { creations: (0..count).map(creation).collect() })
}
