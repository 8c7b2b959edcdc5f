//! `barnabas acls list|allow|deny|mine`. The first three take all options of kafka-acls.

use std::process::ExitCode;

use client::{Acl, PatternType};
use cluster_jobs::access_rules::check_acls;
use serde_json::Value;

use super::{TABLE, permissions, prints_table};
use crate::acls::{self, COMMAND_LINE as KAFKA, rules};
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, joined};
use crate::output::table;
use crate::{ToolExit, admin};

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "acls",
    about: "Lists and adds ACLs.",
    options: &joined::<{ KAFKA.options.len() + OWN.len() }>(KAFKA.options, OWN),
    examples: &[
        "list alice",
        "allow alice --producer --topic orders",
        "allow bob --consumer --topic orders --group billing",
        "deny bob --operation Write --topic orders",
        "mine",
        "mine --topic orders --group billing",
    ],
};

const OWN: &[OptionDefinition] = &[TABLE, flag("mine", "Lists your own permissions.")];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    if parsed.has("mine") {
        return permissions::run(parsed);
    }
    acls::options::check(parsed)?;
    if !prints_table(parsed) || parsed.has("json") {
        return acls::carry_out(parsed);
    }
    if parsed.has("list") { list(parsed) } else { add(parsed) }
}

fn list(parsed: &Parsed) -> Result<(), ToolExit> {
    let resources = rules::resources(parsed)?;
    let is_by_exact_name = resources.iter().any(|resource| resource.pattern_type == PatternType::Literal);
    let principals = rules::principals(parsed, "principal")?;
    let mut found =
        block_on(async { acls::find(&admin::connect(parsed, "describeAcls").await?, resources).await })?;
    let all = found.clone();
    found.retain(|acl| principals.is_empty() || principals.contains(&acl.principal));
    if found.is_empty() {
        let user = |principal: &'_ String| principal.trim_start_matches("User:").to_owned();
        let known = Vec::from_iter(all.iter().map(|acl| user(&acl.principal)));
        let near_miss = |typed| super::missing::near_miss(&user(typed), known.iter().map(String::as_str));
        let near_miss = principals.first().map(near_miss).unwrap_or_default();
        let advice = match is_by_exact_name {
            true => "To include prefixes and *, add --resource-pattern-type match",
            false => "To add one: barnabas acls allow USER --producer --topic TOPIC",
        };
        eprintln!("No ACL matches. {near_miss}{advice}");
    }
    print(&found);
    Ok(())
}

fn add(parsed: &Parsed) -> Result<(), ToolExit> {
    let mut wanted = Vec::from_iter(acls::additions(parsed)?.into_values().flatten());
    block_on(async {
        let admin = admin::connect(parsed, "describeAcls").await?;
        check_acls(&admin, &wanted).await?;
        let existing = acls::find(&admin, wanted.iter().map(|acl| acl.resource.clone()).collect()).await?;
        let old = wanted.extract_if(.., |acl| existing.contains(acl)).count();
        if !wanted.is_empty() {
            admin.create_acls(&wanted).await.map_err(acls::refused)?;
        }
        print(&wanted);
        let unchanged = if old == 0 { String::new() } else { format!(" {old} existed already.") };
        eprintln!("Added {}.{unchanged}", text::plural(wanted.len(), "ACL"));
        Ok(())
    })
}

/// Prints a table on a terminal, and otherwise the format of Kafka's tool.
pub fn print_for(parsed: &Parsed, found: &[Acl]) {
    if prints_table(parsed) { print(found) } else { acls::print_by_resource(found) }
}

fn print(found: &[Acl]) {
    let row = |acl: &Acl| -> Value {
        let mut row = acls::json_of(acl);
        row["operation"] = rules::spelled(acl.operation).into();
        if acl.resource.pattern_type == PatternType::Prefixed {
            row["name"] = format!("{} (prefix)", acl.resource.name).into();
        }
        row
    };
    let mut sorted = Vec::from_iter(found);
    sorted.sort_by_key(|acl| &acl.principal);
    if !found.is_empty() {
        let columns = ["principal", "permission", "operation", "resource_type", "name", "host"];
        table(&columns, sorted.into_iter().map(row).collect(), false);
    }
}
