//! The permissions for a share group's dead letters. Brokers write the letters with their own rights, so the client
//! that configures them must have the right to write to their topic. Copies of records need more: a group can subscribe
//! to any topic later, so only a client that may change ACLs, and could thus read every topic, may direct them.

use actor::authorizer::{Operation, Resource};
use metadata::configs::Properties;
use metadata::configs::group::{DEAD_LETTER_COPIES, DEAD_LETTER_TOPIC};
use protocol::ErrorCode;

use super::authorization::Principal;

/// Checks a change of a group's configs. `given` has the new values, with `None` for a deletion. `kept` has the configs
/// that remain unless `given` names them. Returns the error and its message.
pub(crate) fn check(
    principal: &Principal,
    given: &[(&str, Option<&str>)],
    kept: &Properties,
) -> Result<(), (ErrorCode, String)> {
    let values = |name: &'static str| given.iter().filter(move |one| one.0 == name).map(|one| one.1);
    let is_true = |text: &str| text.trim().eq_ignore_ascii_case("true");
    let keeps_copies = values(DEAD_LETTER_COPIES).next().is_none()
        && kept.get(DEAD_LETTER_COPIES).is_some_and(|text| is_true(text));
    let mut directs_copies = values(DEAD_LETTER_COPIES).flatten().any(is_true);
    for topic in values(DEAD_LETTER_TOPIC).flatten().map(str::trim).filter(|topic| !topic.is_empty()) {
        if !principal.may(Operation::Write, Resource::Topic(topic)) {
            let message =
                format!("{DEAD_LETTER_TOPIC} needs the permission Write on the topic {topic:.249}.");
            return Err((ErrorCode::TopicAuthorizationFailed, message));
        }
        directs_copies |= keeps_copies;
    }
    if directs_copies && !principal.may(Operation::Alter, Resource::Cluster) {
        let message = format!(
            "Setting {DEAD_LETTER_COPIES}=true, or {DEAD_LETTER_TOPIC} while it is true, needs the permission Alter on \
             the cluster, because dead letters then have the records of every topic that the group reads."
        );
        return Err((ErrorCode::ClusterAuthorizationFailed, message));
    }
    Ok(())
}
