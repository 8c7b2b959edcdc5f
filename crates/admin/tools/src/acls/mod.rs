//! kafka-acls: adds, removes and lists the rules of the authorizer.

pub mod options;
pub mod removal;
pub mod rules;

use std::collections::BTreeSet;
use std::process::ExitCode;

use client::{Acl, AclFilter, Error, ErrorCode, PatternType, ResourcePattern};
use serde_json::{Value, json};

use crate::ToolExit;
use crate::admin::{Admin, java_text};
use crate::connecting::{block_on, without_java_class};
use crate::options::Parsed;
use crate::output::say;
use crate::prompts::confirm;
pub use options::COMMAND_LINE;
use rules::Rules;

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    options::check(parsed)?;
    match carry_out(parsed).map_err(without_java_class) {
        Err(ToolExit::Error(text)) if !parsed.has("json") => {
            say!("Error while executing ACL command: {text}");
            Err(ToolExit::Code(1))
        }
        outcome => outcome,
    }
}

pub fn carry_out(parsed: &Parsed) -> Result<(), ToolExit> {
    let connect = |call| crate::admin::connect(parsed, call);
    if parsed.has("list") {
        let (resources, principals) = (rules::resources(parsed)?, rules::principals(parsed, "principal")?);
        return block_on(async {
            let acls = find(&connect("describeAcls").await?, resources).await?;
            print_list(&acls, &principals, parsed.has("json"));
            Ok(())
        });
    }
    if parsed.has("remove") {
        let rules = rules::of_command(parsed)?;
        return block_on(async { remove(&connect("deleteAcls").await?, rules, parsed.has("force")).await });
    }
    let rules = additions(parsed)?;
    block_on(async { add(&connect("describeAcls").await?, rules).await })
}

/// The rules of --add.
pub fn additions(parsed: &Parsed) -> Result<Rules, ToolExit> {
    if let pattern @ (PatternType::Any | PatternType::Match) = rules::pattern_type(parsed)? {
        let text = format!("A '--resource-pattern-type' value of '{pattern}' is not valid when adding acls.");
        return Err(ToolExit::usage(text));
    }
    let rules = rules::of_command(parsed)?;
    if rules.values().any(BTreeSet::is_empty) {
        let text = "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.";
        return Err(ToolExit::usage(text));
    }
    Ok(rules)
}

async fn add(admin: &Admin, rules: Rules) -> Result<(), ToolExit> {
    // Kafka's tool stores whatever it is given.
    if crate::short_forms::current().is_some() {
        cluster_jobs::access_rules::check_acls(admin, rules.values().flatten()).await?;
    }
    for (resource, wanted) in rules {
        let existing = admin.acls(&resource.clone().into()).await.map_err(refused)?;
        let (old, new): (Vec<Acl>, Vec<Acl>) = wanted.into_iter().partition(|acl| existing.contains(acl));
        let resource = resource_text(&resource);
        for acl in &old {
            say!("Acl (pattern={resource}, entry={}) already exists.", entry_text(acl));
        }
        if !new.is_empty() {
            say!("Adding ACLs for resource `{resource}`: \n {}\n", entry_lines(&new));
            admin.create_acls(&new).await.map_err(refused)?;
        }
    }
    Ok(())
}

async fn remove(admin: &Admin, rules: Rules, is_forced: bool) -> Result<(), ToolExit> {
    for (resource, acls) in rules {
        let text = resource_text(&resource);
        let (question, filters) = if acls.is_empty() {
            (
                format!("Are you sure you want to delete all ACLs for resource filter `{text}`?"),
                vec![resource.into()],
            )
        } else {
            let lines = entry_lines(&acls);
            let question =
                format!("Are you sure you want to remove ACLs: \n {lines}\n from resource filter `{text}`?");
            (question, acls.into_iter().map(AclFilter::from).collect())
        };
        if is_forced || confirm(&question)? {
            admin.delete_acls(&filters).await.map_err(refused)?;
        }
    }
    Ok(())
}

/// The rules for these resources, or all rules if there are no resources.
pub async fn find(admin: &Admin, resources: BTreeSet<ResourcePattern>) -> Result<Vec<Acl>, ToolExit> {
    let mut filters: Vec<AclFilter> = resources.into_iter().map(AclFilter::from).collect();
    if filters.is_empty() {
        filters.push(AclFilter::default());
    }
    let mut found = BTreeSet::new();
    for filter in &filters {
        found.extend(admin.acls(filter).await.map_err(refused)?);
    }
    Ok(found.into_iter().collect())
}

fn print_list(acls: &[Acl], principals: &BTreeSet<String>, as_json: bool) {
    if as_json {
        let wanted = acls.iter().filter(|acl| principals.is_empty() || principals.contains(&acl.principal));
        return say!("{:#}", wanted.map(json_of).collect::<Value>());
    }
    if principals.is_empty() {
        print_by_resource(acls);
    }
    for principal in principals {
        say!("ACLs for principal `{principal}`");
        print_by_resource(
            &acls.iter().filter(|acl| acl.principal == *principal).cloned().collect::<Vec<_>>(),
        );
    }
}

/// `acls` must be sorted.
pub fn print_by_resource(acls: &[Acl]) {
    for acls in acls.chunk_by(|a, b| a.resource == b.resource) {
        say!("Current ACLs for resource `{}`:\n{}\n", resource_text(&acls[0].resource), entry_lines(acls));
    }
}

pub fn json_of(acl: &Acl) -> Value {
    json!({
        "resource_type": acl.resource.resource_type.name(),
        "name": acl.resource.name,
        "pattern_type": acl.resource.pattern_type.name(),
        "principal": acl.principal,
        "host": acl.host,
        "operation": acl.operation.name(),
        "permission": acl.permission.name(),
    })
}

fn resource_text(ResourcePattern { resource_type, name, pattern_type }: &ResourcePattern) -> String {
    format!("ResourcePattern(resourceType={resource_type}, name={name}, patternType={pattern_type})")
}

fn entry_text(Acl { principal, host, operation, permission, .. }: &Acl) -> String {
    format!("(principal={principal}, host={host}, operation={operation}, permissionType={permission})")
}

fn entry_lines<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> String {
    acls.into_iter().map(|acl| format!("\t{}", entry_text(acl))).collect::<Vec<_>>().join("\n")
}

pub fn refused(error: Error) -> ToolExit {
    let text = java_text(&error);
    if error.code() != Some(ErrorCode::SecurityDisabled) {
        return ToolExit::Error(text);
    }
    let plain = "This cluster has no authorizer, so it has no ACLs, and every user may do everything. For a cluster \
                 with one, see: barnabas secure --help";
    ToolExit::Error(crate::short_forms::worded(text, plain))
}
