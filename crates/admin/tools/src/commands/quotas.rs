//! `barnabas quotas list|set|delete`: the limits of users, client ids and IP addresses.

use std::collections::BTreeMap;
use std::process::ExitCode;

use client::Admin;
use cluster_jobs::quotas;
use serde_json::{Value, json};

use super::{missing, printable};
use crate::configs::quotas::{CLIENT_QUOTAS, IP_QUOTAS};
use crate::connecting::block_on;
use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::{say, table};
use crate::{ToolExit, units};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "quotas",
    about: "Manages quotas.",
    options: &[
        flag("list", "Lists the quotas."),
        flag("set", "Sets quotas."),
        flag("delete", "Deletes quotas."),
        text("user", "name", "A user. '<default>' stands for each user without a quota of its own."),
        text("client-id", "id", "A client id, or '<default>'. It can be combined with --user."),
        text("ip", "address", "An IP address, or '<default>'."),
        text(
            "config",
            "key=value",
            "With --set: a limit for producer_byte_rate or consumer_byte_rate (such as 10MiB), \
             request_percentage, controller_mutation_rate, or for an address connection_creation_rate.",
        ),
        text("key", "key", "With --delete: only this quota. Can be repeated."),
        flag("json", "With --list: prints JSON."),
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "list",
        "set --user alice --config producer_byte_rate=10MiB consumer_byte_rate=20MiB",
        "set --client-id '<default>' --config request_percentage=200",
        "delete --user alice --key producer_byte_rate",
    ],
};

/// The protocol's entity types, which are also the names of the options.
const TYPES: [&str; 3] = ["user", "client-id", "ip"];
const DEFAULT: &str = "<default>";

/// The name for each of `TYPES`.
type Entity = [Option<String>; 3];
type Limits = BTreeMap<String, f64>;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.at_most_one(&["list", "set", "delete"])?;
    parsed.at_most_one(&["ip", "user"])?;
    parsed.at_most_one(&["ip", "client-id"])?;
    let user = parsed.value("user")?.map(|name| name.strip_prefix("User:").unwrap_or(name));
    let entity = [user, parsed.value("client-id")?, parsed.value("ip")?].map(|name| name.map(String::from));
    if !parsed.has("list") && entity == Entity::default() {
        return Err(ToolExit::usage("--user, --client-id or --ip is missing"));
    }
    let limits = if parsed.has("set") { limits(parsed)? } else { Limits::new() };
    block_on(async {
        let admin = crate::admin::connect(parsed, "describeClientQuotas").await?;
        if parsed.has("list") {
            list(&admin, &entity, parsed.has("json")).await
        } else if parsed.has("set") {
            alter(&admin, &entity, limits.iter().map(|(key, limit)| (key.as_str(), Some(*limit))).collect())
                .await?;
            say!("Set {} for {}.", limits_text(&limits), entity_text(&entity));
            Ok(())
        } else {
            delete(&admin, entity, parsed).await
        }
    })
}

fn limits(parsed: &Parsed) -> Result<Limits, ToolExit> {
    if !parsed.has("config") {
        return Err(ToolExit::usage("--config KEY=VALUE is missing"));
    }
    let known: &[&str] = if parsed.has("ip") { &IP_QUOTAS } else { &CLIENT_QUOTAS };
    let mut limits = Limits::new();
    for (key, text) in crate::connecting::key_values(&parsed.values("config"), false)? {
        if !known.contains(&key.as_str()) {
            let text = format!("There is no quota {key} for this kind of client. Use {}.", known.join(", "));
            return Err(ToolExit::error(text));
        }
        let limit =
            units::quota(&key, &text).map_err(|reason| ToolExit::error(format!("{key}: {reason}")))?;
        limits.insert(key, limit);
    }
    Ok(limits)
}

async fn read(admin: &Admin) -> Result<BTreeMap<Entity, Limits>, ToolExit> {
    let mut found = BTreeMap::new();
    for entry in quotas::all(admin).await? {
        let entity = TYPES.map(|kind| {
            let part = entry.entity.iter().find(|part| part.entity_type == kind)?;
            Some(part.entity_name.as_deref().unwrap_or(DEFAULT).to_owned())
        });
        found.insert(entity, entry.values.iter().map(|limit| (limit.key.to_string(), limit.value)).collect());
    }
    Ok(found)
}

/// Lists the entities that have all names of `filter`.
async fn list(admin: &Admin, filter: &Entity, as_json: bool) -> Result<(), ToolExit> {
    let mut rows = Vec::new();
    for (entity, limits) in read(admin).await? {
        if filter.iter().zip(&entity).all(|(wanted, name)| wanted.is_none() || wanted == name) {
            let [user, client_id, ip] = entity;
            let quotas = if as_json { json!(limits) } else { Value::from(limits_text(&limits)) };
            rows.push(json!({ "user": user, "client_id": client_id, "ip": ip, "quotas": quotas }));
        }
    }
    if rows.is_empty() && !as_json {
        eprintln!(
            "No quota matches. To set one: barnabas quotas set --user NAME --config producer_byte_rate=10MiB"
        );
    } else {
        table(&["user", "client_id", "ip", "quotas"], rows, as_json);
    }
    Ok(())
}

async fn delete(admin: &Admin, entity: Entity, parsed: &Parsed) -> Result<(), ToolExit> {
    let keys = parsed.values("key");
    let mut all = read(admin).await?;
    // Another tool may have stored a quota for the name `User:alice`, which must not cost alice hers.
    let mut as_typed = entity.clone();
    as_typed[0] = parsed.value("user")?.map(String::from);
    let entity = if all.contains_key(&as_typed) { &as_typed } else { &entity };
    let no_quota = |key: &str, near_miss: String| {
        let entity = entity_text(entity);
        ToolExit::error(format!(
            "There is no {key} for {entity}. {near_miss}To see the quotas: barnabas quotas list"
        ))
    };
    let Some(mut limits) = all.remove(entity) else {
        let typed = entity.iter().flatten().next().map_or("", String::as_str);
        return Err(no_quota(
            "quota",
            missing::near_miss(typed, all.keys().flatten().flatten().map(String::as_str)),
        ));
    };
    if let Some(key) = keys.iter().find(|key| !limits.contains_key(**key)) {
        return Err(no_quota(key, missing::near_miss(key, limits.keys().map(String::as_str))));
    }
    limits.retain(|key, _| keys.is_empty() || keys.contains(&key.as_str()));
    alter(admin, entity, limits.keys().map(|key| (key.as_str(), None)).collect()).await?;
    say!("Deleted {} for {}.", limits_text(&limits), entity_text(entity));
    Ok(())
}

async fn alter(admin: &Admin, entity: &Entity, limits: Vec<(&str, Option<f64>)>) -> Result<(), ToolExit> {
    let parts = parts(entity).map(|(kind, name)| (kind, (name != DEFAULT).then_some(name)));
    Ok(quotas::alter(admin, parts.collect(), limits, false).await?)
}

fn parts(entity: &Entity) -> impl Iterator<Item = (&str, &str)> {
    TYPES.into_iter().zip(entity).filter_map(|(kind, name)| Some((kind, name.as_deref()?)))
}

fn entity_text(entity: &Entity) -> String {
    Vec::from_iter(parts(entity).map(|(kind, name)| format!("{kind} {}", printable(name)))).join(" with ")
}

fn limits_text(limits: &Limits) -> String {
    let text = |(key, limit): (&String, &f64)| format!("{key}={}", units::explained(key, &limit.to_string()));
    Vec::from_iter(limits.iter().map(text)).join(", ")
}
