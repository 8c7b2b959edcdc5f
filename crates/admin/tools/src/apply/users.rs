//! SCRAM users. Each field is a mechanism with its password. Brokers do not return passwords, so a login compares them.

use client::{Admin, Cluster, Error, ErrorCode};
use cluster_jobs::access_rules;
use cluster_jobs::users::{self, Credential, ITERATIONS_MIN, MECHANISMS, NODE_USER, Users, mechanism_name};
use protocol::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use settings::secrets::HIDDEN;
use text::Fault;

use super::file::{self, ReadSource};
use super::plan::{Action, Change, record, select};
use super::resource::{Id, Resource, Resources};
use super::yaml::Node;
use crate::ToolExit;
use crate::batches::{self, CredentialChange};

pub fn parse(item: &Node, read: ReadSource<'_>) -> Result<(Id, Resource), Fault> {
    item.check_keys(&["name", "password", "mechanisms"])?;
    let name = item.required("name")?.name()?;
    if name.starts_with("User:") {
        return Err(item.fault("write the name of a user without User:"));
    }
    let password = item.get("password").map(|node| file::secret(node, read)).transpose()?;
    let all = MECHANISMS.map(|(_, name)| name);
    let mechanisms: Vec<&str> = match item.get("mechanisms") {
        Some(list) if list.items().is_empty() => return Err(list.fault("the list is empty")),
        Some(list) => {
            list.items().iter().map(|node| node.choice(&all, |name| name)).collect::<Result<_, _>>()?
        }
        None if password.is_some() => all.into(),
        None => Vec::new(),
    };
    Ok((Id::User(name.to_owned()), with_password(mechanisms, password.as_deref().unwrap_or(HIDDEN))))
}

fn with_password(mechanisms: Vec<&str>, password: &str) -> Resource {
    Resource {
        fields: mechanisms.iter().map(|name| (name.to_string(), password.to_owned())).collect(),
        secrets: mechanisms.into_iter().map(String::from).collect(),
        problem: None,
    }
}

pub async fn read(admin: &Admin) -> Result<Resources, Error> {
    let mut found = Resources::new();
    let denial = |error| crate::own_command::explained(error, "scram-users", "--list", None);
    for (name, infos) in users::describe(admin, None).await.map_err(denial)? {
        let mechanisms = infos.iter().map(|info| mechanism_name(info.mechanism)).collect();
        found.insert(Id::User(name), with_password(mechanisms, HIDDEN));
    }
    Ok(found)
}

/// Fills in the passwords of `existing` for the mechanisms that the caller's listener offers. It must have SASL.
pub async fn compare_passwords(
    admin: &Admin,
    wanted: &Resources,
    existing: &mut Resources,
) -> Result<(), Error> {
    for (_, mechanism) in MECHANISMS {
        for (id, user) in wanted {
            let Some(password) = user.fields.get(mechanism).filter(|password| *password != HIDDEN) else {
                continue;
            };
            let Some(stored) = existing.get_mut(id).and_then(|user| user.fields.get_mut(mechanism)) else {
                continue;
            };
            let mut options = admin.cluster.config().clone();
            options.security = options.security.with_password(mechanism, &id.name(), password)?;
            match Cluster::new(options).any().await {
                Ok(_) => stored.clone_from(password),
                // No password in a file is empty, so this differs from it.
                Err(Error::Broker(ErrorCode::SaslAuthenticationFailed, _)) => stored.clear(),
                Err(_) => break,
            }
        }
    }
    Ok(())
}

pub fn check(name: &str, change: &Change) -> Result<(), ToolExit> {
    if name == NODE_USER && change.action != Action::Create {
        return Err(ToolExit::error("the nodes authenticate as this user. Remove it from the file"));
    }
    if change.action == Action::Create {
        access_rules::check_user(name)?;
    }
    let is_empty = change.action == Action::Create && change.new.is_empty();
    if is_empty || change.fields().any(|(_, password)| password == Some(HIDDEN)) {
        return Err(ToolExit::error("a new user or mechanism needs password: {env: NAME} or {file: PATH}"));
    }
    Ok(())
}

pub async fn write(admin: &Admin, changes: &mut [&mut Change]) -> Result<(), ToolExit> {
    for change in changes.iter().filter(|change| change.action == Action::Update) {
        crate::users::warn_if_of_nodes(admin, &change.id.name()).await;
    }
    let existing = users::describe(admin, None).await?;
    // A request can change only one credential of a user.
    for round in 0..MECHANISMS.len() {
        let mut due = select(changes, |change| change.fields().nth(round).is_some());
        let mut credentials = Vec::new();
        for change in &due {
            if let Some((mechanism, password)) = change.fields().nth(round) {
                credentials.push(credential(&change.id.name(), mechanism, password, &existing)?);
            }
        }
        record(&mut due, batches::alter_credentials(admin, &credentials).await, |error, _| error);
    }
    Ok(())
}

fn credential(
    name: &str,
    mechanism: &str,
    password: Option<&str>,
    existing: &Users,
) -> Result<CredentialChange, Error> {
    let mechanism = users::mechanism(mechanism).unwrap_or_default();
    let Some(password) = password else {
        return Ok(CredentialChange::Delete(ScramCredentialDeletion { name: name.into(), mechanism }));
    };
    // A new password must not weaken the hash.
    let old = existing.get(name).into_iter().flatten().find(|info| info.mechanism == mechanism);
    let iterations = old.map_or(ITERATIONS_MIN, |info| info.iterations);
    Credential { mechanism, iterations, password }.upsertion(name).map(CredentialChange::Set)
}
