//! `barnabas acls remove`: removes the rules of a principal. Each option narrows the choice. Kafka's tool differs: it
//! needs each rule spelled out, and is silent if none matches.

use std::process::ExitCode;

use client::{Acl, AclFilter};

use super::options::{OPERATIONS, PATTERN_TYPES, SHARED};
use super::{find, refused, rules};
use crate::ToolExit;
use crate::connecting::block_on;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, joined, text};
use crate::output::say;
use crate::prompts::confirm;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "acls-remove",
    about: "Removes the ACLs of a user.",
    options: &joined::<{ SHARED.len() + OWN.len() }>(OWN, SHARED),
    examples: &[],
};

const OWN: &[OptionDefinition] = &[
    flag("remove", "Removes ACLs."),
    text("principal", "User:name", "The principal whose ACLs are removed.").required(),
    text("resource-pattern-type", "type", PATTERN_TYPES).default_value("ANY"),
    text("operation", "name", OPERATIONS),
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    parsed.check_invalid("operation", &["producer", "consumer"])?;
    let (principals, operations) = (rules::principals(parsed, "principal")?, rules::operations(parsed)?);
    let resources = rules::resources(parsed)?;
    if resources.is_empty() && (parsed.has("cluster") || parsed.has("resource-pattern-type")) {
        return Err(ToolExit::error(
            "--resource-pattern-type needs a resource with a name, such as --topic.",
        ));
    }
    let is_chosen = |acl: &Acl| {
        let has_operation = match rules::of_roles(parsed, acl.resource.resource_type) {
            Some(of_roles) => {
                of_roles.contains(&acl.operation) && acl.permission == client::AclPermission::Allow
            }
            None => operations.is_empty() || operations.contains(&acl.operation),
        };
        has_operation && principals.contains(&acl.principal)
    };
    block_on(async {
        let admin = crate::admin::connect(parsed, "describeAcls").await?;
        let mut acls = find(&admin, resources).await?;
        acls.retain(is_chosen);
        if acls.is_empty() {
            return Err(ToolExit::error("No ACL matches. To see the ACLs, use: barnabas acls list"));
        }
        crate::commands::acls::print_for(parsed, &acls);
        if !parsed.has("force") && !confirm("Remove these ACLs?")? {
            return Err(ToolExit::error("No ACL was removed."));
        }
        let filters: Vec<AclFilter> = acls.into_iter().map(AclFilter::from).collect();
        let count = admin.delete_acls(&filters).await.map_err(refused)?.len();
        say!("Removed {count} ACL{}.", if count == 1 { "" } else { "s" });
        Ok(())
    })
}
