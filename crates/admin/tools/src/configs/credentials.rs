//! SCRAM credentials of users (KIP-554), in the syntax and the words of kafka-configs.

use client::Error;
use cluster_jobs::users::{self, Credential, ITERATIONS_MIN, mechanism, mechanism_name};
use protocol::Str;
use protocol::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use protocol::messages::describe_user_scram_credentials_request::UserName;
use protocol::messages::describe_user_scram_credentials_response::CredentialInfo;
use protocol::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};

use super::alter::Change;
use super::entity::Entity;
use super::refused;
use crate::ToolExit;
use crate::admin::Admin;
use crate::output::say;

pub fn is_mechanism(config: &str) -> bool {
    mechanism(config).is_some()
}

/// Checks that credentials are only changed for one named user, and not together with quotas.
pub fn check(entities: &[Entity], change: &Change) -> Result<(), ToolExit> {
    if !change.set.keys().chain(&change.delete).any(|key| is_mechanism(key)) {
        return Ok(());
    }
    if entities.iter().any(|entity| entity.name.as_deref() == Some("")) {
        return Err(ToolExit::error(
            "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using \
             --bootstrap-server.",
        ));
    }
    if super::quotas::changes_quotas(change) {
        return Err(ToolExit::error(
            "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.",
        ));
    }
    change.set.iter().try_for_each(|(name, text)| parse(name, text).map(drop))
}

/// Parses `iterations=8192,password=…`; `iterations` is optional.
fn parse<'a>(name: &str, text: &'a str) -> Result<Credential<'a>, ToolExit> {
    let invalid = || {
        // The word `password` may be misspelled, so any value but the iterations is hidden.
        let secret = text.match_indices('=').find(|(at, _)| !text[..*at].ends_with("iterations"));
        let text = secret.map_or(text.to_owned(), |(at, _)| format!("{}[hidden]", &text[..=at]));
        // Kafka's message spells the mechanism like its Java enum constant, with underscores.
        ToolExit::error(format!("Invalid credential property {}={text}", name.replace('-', "_")))
    };
    let (iterations, rest) = match text.strip_prefix("iterations=") {
        None => (ITERATIONS_MIN, text),
        Some(rest) => {
            let (number, rest) = rest.split_once(',').ok_or_else(invalid)?;
            (number.parse().map_err(|_| invalid())?, rest)
        }
    };
    let password = rest.strip_prefix("password=").ok_or_else(invalid)?;
    if iterations < ITERATIONS_MIN {
        return Err(ToolExit::error(format!(
            "Iterations {iterations} is less than the minimum {ITERATIONS_MIN} required for {name}"
        )));
    }
    Ok(Credential { mechanism: mechanism(name).ok_or_else(invalid)?, iterations, password })
}

pub async fn alter(admin: &Admin, user: &str, change: &Change) -> Result<(), ToolExit> {
    let mut request = AlterUserScramCredentialsRequest::default();
    for (name, text) in &change.set {
        request.upsertions.push(parse(name, text)?.upsertion(user)?);
    }
    for name in &change.delete {
        let mechanism = mechanism(name).unwrap_or_default();
        request.deletions.push(ScramCredentialDeletion { name: Str::from(user), mechanism });
    }
    crate::users::warn_if_of_nodes(admin, user).await;
    users::alter(admin, request).await.map_err(refused)
}

pub async fn describe(admin: &Admin, user: Option<&str>) -> Result<(), ToolExit> {
    let users = Some(user.into_iter().map(|user| UserName { name: Str::from(user) }).collect());
    let response = match admin.call(&DescribeUserScramCredentialsRequest { users }).await {
        Ok(response) => response,
        Err(Error::Unsupported(_)) => return Ok(()),
        Err(error) => return Err(refused(error)),
    };
    Error::check(response.error_code, response.error_message.as_ref()).map_err(refused)?;
    // Skip users without credentials, whose results have an error code.
    for result in response.results.iter().filter(|result| result.error_code == 0) {
        let infos: Vec<String> = result.credential_infos.iter().map(credential_text).collect();
        say!("SCRAM credential configs for user-principal '{}' are {}", result.user, infos.join(", "));
    }
    Ok(())
}

fn credential_text(info: &CredentialInfo) -> String {
    format!("{}=iterations={}", mechanism_name(info.mechanism), info.iterations)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_parse_as_in_kafka() {
        let read = |name, text| parse(name, text).map(|one| (one.iterations, one.password.to_owned()));
        let error = |text: &str| Err(ToolExit::error(text));
        for (name, text, expected) in [
            ("SCRAM-SHA-256", "iterations=8192,password=a,b=c", Ok((8192, "a,b=c".to_owned()))),
            ("SCRAM-SHA-512", "password=pw", Ok((4096, "pw".to_owned()))),
            ("SCRAM-SHA-256", "x", error("Invalid credential property SCRAM_SHA_256=x")),
            (
                "SCRAM-SHA-256",
                "iterations=x,password=x",
                error("Invalid credential property SCRAM_SHA_256=iterations=x,password=[hidden]"),
            ),
            (
                "SCRAM-SHA-256",
                "iterations=4,password=pw",
                error("Iterations 4 is less than the minimum 4096 required for SCRAM-SHA-256"),
            ),
        ] {
            assert_eq!(read(name, text), expected, "{text}");
        }
    }
}
