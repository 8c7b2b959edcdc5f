//! SCRAM users (KIP-554). A password is salted and hashed before it leaves this process (RFC 5802).

use std::collections::BTreeMap;

use client::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use client::messages::describe_user_scram_credentials_request::UserName;
use client::messages::describe_user_scram_credentials_response::CredentialInfo;
use client::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};
use client::{Admin, ConfigResource, Error, ErrorCode, NodeId, Properties, Str};
use metadata::configs::authorizer;

/// The SCRAM user of all nodes after `barnabas secure`, and the common name of their certificates. One name lets a node
/// join later without a change of `super.users`.
pub const NODE_USER: &str = "barnabas-node";

/// The SCRAM mechanisms, as (number in the protocol, name).
pub const MECHANISMS: [(i8, &str); 2] = [(1, "SCRAM-SHA-256"), (2, "SCRAM-SHA-512")];
pub const ITERATIONS_MIN: i32 = 4096;
/// The numbers of iterations that brokers accept.
pub const ITERATIONS: std::ops::RangeInclusive<i32> = ITERATIONS_MIN..=16384;
const SALT_BYTES: usize = 24;

pub fn mechanism(name: &str) -> Option<i8> {
    MECHANISMS.iter().find(|(_, known)| *known == name).map(|(number, _)| *number)
}

pub fn mechanism_name(number: i8) -> &'static str {
    MECHANISMS.iter().find(|(known, _)| *known == number).map_or("UNKNOWN", |(_, name)| name)
}

#[derive(Debug, PartialEq, Eq)]
pub struct Credential<'a> {
    pub mechanism: i8,
    pub iterations: i32,
    pub password: &'a str,
}

impl Credential<'_> {
    /// The credential for a request, with a new salt.
    pub fn upsertion(&self, user: &str) -> Result<ScramCredentialUpsertion, Error> {
        let mut salt = [0u8; SALT_BYTES];
        platform::fill_random(&mut salt).map_err(|error| Error::Config(error.to_string()))?;
        Ok(ScramCredentialUpsertion {
            name: Str::from(user),
            mechanism: self.mechanism,
            iterations: self.iterations,
            salt: salt.to_vec().into(),
            salted_password: self.salted(&salt).into(),
        })
    }

    fn salted(&self, salt: &[u8]) -> Vec<u8> {
        let hash = if self.mechanism == 1 { sasl::ScramHash::Sha256 } else { sasl::ScramHash::Sha512 };
        hash.salted_password(self.password.as_bytes(), salt, self.iterations.unsigned_abs())
    }
}

pub type Users = BTreeMap<String, Vec<CredentialInfo>>;

/// All users, or the one with this name if it exists.
pub async fn describe(admin: &Admin, name: Option<&str>) -> Result<Users, Error> {
    // An empty list means all users, as null does. Kafka 4.3 does not answer null if the caller lacks the right.
    let users = Some(Vec::from_iter(name.map(|name| UserName { name: name.into() })));
    let response = admin.call(&DescribeUserScramCredentialsRequest { users }).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let mut found = Users::new();
    for mut result in response.results {
        if ErrorCode::from(result.error_code) != ErrorCode::ResourceNotFound {
            Error::check(result.error_code, result.error_message.as_ref())?;
            result.credential_infos.sort_by_key(|info| info.mechanism);
            found.insert(result.user.to_string(), result.credential_infos);
        }
    }
    Ok(found)
}

/// Empty if the user does not exist.
pub async fn credentials(admin: &Admin, user: &str) -> Result<Vec<CredentialInfo>, Error> {
    Ok(describe(admin, Some(user)).await?.remove(user).unwrap_or_default())
}

/// Without `iterations`, a user keeps the old number, so that a new password does not weaken the hash.
pub async fn set_password(
    admin: &Admin,
    user: &str,
    mechanism: i8,
    password: &str,
    iterations: Option<i32>,
) -> Result<(), Error> {
    let old = credentials(admin, user).await?.into_iter().find(|info| info.mechanism == mechanism);
    let iterations = iterations.or(old.map(|info| info.iterations)).unwrap_or(ITERATIONS_MIN);
    let user = user.to_owned();
    let password = password.to_owned();
    let hashing = tokio::task::spawn_blocking(move || {
        Credential { mechanism, iterations, password: &password }.upsertion(&user)
    });
    let upsertions = vec![hashing.await.map_err(|error| Error::Config(error.to_string()))??];
    alter(admin, AlterUserScramCredentialsRequest { upsertions, deletions: Vec::new() }).await
}

pub async fn delete(admin: &Admin, user: &str, mechanism: i8) -> Result<(), Error> {
    let deletions = vec![ScramCredentialDeletion { name: user.into(), mechanism }];
    alter(admin, AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await
}

/// A request can change only one credential of a user.
pub async fn alter(admin: &Admin, request: AlterUserScramCredentialsRequest) -> Result<(), Error> {
    let response = admin.call(&request).await?;
    response.results.iter().try_for_each(|one| Error::check(one.error_code, one.error_message.as_ref()))
}

/// Whether the nodes authenticate to each other as a user. Their login is a secret config, so it has to be inferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UsedByNodes {
    Yes,
    Possibly,
    /// Also if the caller may not read the configs of brokers.
    NoEvidence,
}

pub async fn used_by_nodes(admin: &Admin, user: &str) -> UsedByNodes {
    used_by(&configs_of_any_node(admin).await, user)
}

/// Empty if the caller may not read them.
pub(crate) async fn configs_of_any_node(admin: &Admin) -> Properties {
    match admin.brokers().await.as_deref() {
        Ok([id, ..]) => node_configs(admin, *id).await.unwrap_or_default(),
        _ => Properties::new(),
    }
}

/// The configs of a broker that are not secret.
pub async fn node_configs(admin: &Admin, id: i32) -> Result<Properties, Error> {
    let configs = admin.describe_configs(&ConfigResource::Broker(NodeId(id))).await?;
    Ok(configs.into_iter().filter_map(|(key, entry)| Some((key, entry.value?))).collect())
}

fn used_by(node: &Properties, user: &str) -> UsedByNodes {
    let is_super = |name: &str| {
        authorizer::super_users(node).any(|principal| principal.strip_prefix("User:") == Some(name))
    };
    // After a change of their password, the nodes have another user.
    let is_replaced = uses_scram(node) && !hides_its_user(node) && !is_super(NODE_USER);
    if user == NODE_USER && !is_replaced {
        UsedByNodes::Yes
    } else if !is_super(NODE_USER) && (hides_its_user(node) || uses_scram(node) && is_super(user)) {
        UsedByNodes::Possibly
    } else {
        UsedByNodes::NoEvidence
    }
}

fn uses_scram(node: &Properties) -> bool {
    let keys = ["sasl.mechanism.inter.broker.protocol", "sasl.mechanism.controller.protocol"];
    keys.iter().filter_map(|key| node.get(*key)).any(|mechanism| mechanism.starts_with("SCRAM"))
}

/// A node's own user can be narrowed down only if it needs rights, and the super users are known.
pub fn hides_its_user(node: &Properties) -> bool {
    let value = |key: &str| node.get(key).map_or("", String::as_str);
    let needs_rights =
        !value(authorizer::CLASS_NAME).is_empty() && value(authorizer::ALLOW_EVERYONE) != "true";
    uses_scram(node) && !(needs_rights && node.contains_key(authorizer::SUPER_USERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_users_that_can_be_the_nodes_are_suspected() {
        for (mechanism, class, super_users, user, expected) in [
            ("", "", "", NODE_USER, UsedByNodes::Yes),
            ("SCRAM-SHA-512", "Standard", "User:admin;User:barnabas-node", "admin", UsedByNodes::NoEvidence),
            ("SCRAM-SHA-512", "Standard", "User:admin", "admin", UsedByNodes::Possibly),
            ("SCRAM-SHA-512", "Standard", "User:admin;User:node-2", NODE_USER, UsedByNodes::NoEvidence),
            ("SCRAM-SHA-512", "Standard", "User:admin", "ann", UsedByNodes::NoEvidence),
            ("SCRAM-SHA-512", "", "", "ann", UsedByNodes::Possibly),
            ("PLAIN", "Standard", "User:admin", "admin", UsedByNodes::NoEvidence),
        ] {
            let node = [
                ("sasl.mechanism.inter.broker.protocol", mechanism),
                (authorizer::CLASS_NAME, class),
                (authorizer::SUPER_USERS, super_users),
            ];
            let node = Properties::from(node.map(|(key, value)| (key.to_owned(), value.to_owned())));
            assert_eq!(used_by(&node, user), expected, "{user} with {node:?}");
        }
    }

    #[test]
    fn salted_password_matches_the_example_of_the_rfc() {
        // The example of RFC 7677.
        let credential = Credential { mechanism: 1, iterations: 4096, password: "pencil" };
        let salt =
            [0x5b, 0x6d, 0x99, 0x68, 0x9d, 0x12, 0x35, 0x8e, 0xec, 0xa0, 0x4b, 0x14, 0x12, 0x36, 0xfa, 0x81];
        let salted = credential.salted(&salt);
        let hex: String = salted.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "c4a49510323ab4f952cac1fa99441939e78ea74d6be81ddf7096e87513dc615d");
        assert_eq!(Credential { mechanism: 2, ..credential }.salted(&salt).len(), 64);
    }
}
