//! `barnabas schemas`: the subjects of any registry with Confluent's API.

use std::process::ExitCode;

use barnabas_schema_client::{Error, Format, Registry, changes, escape};
use serde_json::{Value, json};

use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::{say, table};
use crate::services::{self, Purpose, Service};
use crate::{ToolExit, json_input};

pub const LEVELS: [&str; 7] =
    ["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "schemas",
    about: "Manages the schemas of a registry.",
    options: &[
        flag("list", "Lists the subjects."),
        flag("show", "Prints a schema."),
        flag("register", "Adds a version."),
        flag("check", "Checks whether a schema is compatible."),
        flag("delete", "Deletes a subject or a version."),
        flag("compatibility", "Shows or sets a compatibility level."),
        text("subject", "name", "The subject."),
        integer("schema-version", "number", "With --show or --delete: only this version."),
        text("file", "file", "With --register or --check: the schema."),
        text("format", "name", "With --file: avro, protobuf or json (default: by .avsc, .proto or .json)."),
        text("reference", "name=subject:version", "With --file: a schema that it imports. Can be repeated."),
        flag("allow-new", "With --check or --set: succeeds if the subject does not exist yet."),
        flag("permanent", "With --delete: also removes the ids, so that records with them cannot be read."),
        text(
            "set",
            "level",
            "With --compatibility: NONE, or BACKWARD, FORWARD or FULL, each also with _TRANSITIVE.",
        ),
        flag("unset", "With --compatibility: the subject follows the registry's default again."),
        flag("global", "With --compatibility: the registry's default, in place of a subject."),
        flag("json", "Prints JSON."),
        services::REGISTRY_OPTION,
        services::SERVERS_OPTION,
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "list",
        "register orders-value --file order.avsc",
        "check orders-value --file order.avsc",
        "show orders-value --schema-version 1",
        "delete orders-value",
        "delete orders-value --schema-version 2 --permanent",
        "compatibility orders-value",
        "compatibility orders-value --set FULL",
        "compatibility --global --set BACKWARD_TRANSITIVE",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

/// The subjects, for completion.
pub fn names(arguments: &[String]) -> Result<Value, ToolExit> {
    let found =
        services::find(&Parsed::parse(COMMAND_LINE.options, arguments)?, Service::Registry, Purpose::Read)?;
    Ok(Registry::from_properties(&found.properties)?.call("GET", "/subjects", None)?)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let is_change = ["register", "delete", "set", "unset"].iter().any(|option| parsed.has(option));
    let purpose = if is_change { Purpose::Change } else { Purpose::Read };
    let registry = services::registry(&services::find(parsed, Service::Registry, purpose)?.accept())?;
    if parsed.has("compatibility") {
        return compatibility(parsed, &registry);
    }
    if parsed.has("list") {
        return list(&registry, parsed.has("json"));
    }
    let subject = parsed.required("subject")?;
    let path = format!("/subjects/{}", escape(subject));
    let version = parsed.number::<u32>("schema-version")?;
    let print = |answer: &Value, words: String| match parsed.has("json") {
        true => say!("{answer:#}"),
        false => say!("{words}"),
    };
    if parsed.has("show") {
        let version = version.map_or_else(|| "latest".to_owned(), |number| number.to_string());
        let found = registry.call("GET", &format!("{path}/versions/{version}"), None)?;
        print(&found, found["schema"].as_str().unwrap_or_default().to_owned());
    } else if parsed.has("register") {
        let schema = request(parsed)?;
        let warnings = changes::warnings(&registry, subject, &schema);
        let registered = registry.call("POST", &format!("{path}/versions"), Some(&schema))?;
        warn(&warnings);
        // Only newer registries name the version in their first response. Some do not find every schema that they have
        // just registered, which is no failure of the registration.
        let found = registry.call("POST", &path, Some(&schema)).unwrap_or(registered);
        let version = found["version"]
            .as_i64()
            .map_or_else(|| "a version".to_owned(), |number| format!("version {number}"));
        print(&found, format!("The schema is {version} of {subject}, with id {}.", found["id"]));
    } else if parsed.has("check") {
        require_subject(parsed, &registry, subject)?;
        let schema = request(parsed)?;
        let answer = changes::check(&registry, subject, &schema)?;
        warn(&changes::warnings(&registry, subject, &schema));
        let is_compatible = answer["is_compatible"] == true;
        let reasons = answer["messages"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let reasons: String = reasons.map(|reason| format!("\n  {reason}")).collect();
        let verdict = if is_compatible { "compatible" } else { "not compatible" };
        print(&answer, format!("The schema is {verdict} with {subject}.{reasons}"));
        if !is_compatible {
            return Err(ToolExit::Code(1));
        }
    } else {
        let (path, name) = match version {
            Some(version) => {
                (format!("{path}/versions/{version}"), format!("version {version} of {subject}"))
            }
            None => (path, format!("subject {subject}")),
        };
        changes::delete(&registry, &path, parsed.has("permanent")).map_err(|error| match error {
            Error::Refused { code: 40404 | 40406, .. } => ToolExit::error(format!(
                "The registry has already deleted {name}. To remove its schema ids too, add --permanent."
            )),
            error => error.into(),
        })?;
        match parsed.has("permanent") {
            true => say!(
                "Deleted {name} permanently. Its records are readable only if another subject has their schema."
            ),
            false => say!("Deleted {name}."),
        }
    }
    Ok(())
}

/// Registries accept every schema and every level for a subject that does not exist, such as a misspelled one.
fn require_subject(parsed: &Parsed, registry: &Registry, subject: &str) -> Result<(), ToolExit> {
    if parsed.has("allow-new") {
        return Ok(());
    }
    match registry.call("GET", &format!("/subjects/{}/versions", escape(subject)), None) {
        Err(error) if error.is_not_found() => {
            let may_be_new = parsed.has("check") || parsed.has("set");
            let advice = if may_be_new { ", or add --allow-new for its first schema" } else { "" };
            Err(ToolExit::error(format!("There is no subject {subject}. Check the name{advice}.")))
        }
        outcome => Ok(outcome.map(drop)?),
    }
}

fn compatibility(parsed: &Parsed, registry: &Registry) -> Result<(), ToolExit> {
    parsed.at_most_one(&["set", "unset"])?;
    parsed.at_most_one(&["subject", "global"])?;
    let subject = parsed.value("subject")?;
    match subject {
        // The path of its config would be that of the default.
        Some("") => return Err(ToolExit::error("The name of the subject is empty.")),
        Some(subject) if !changes::has_own_level(registry, subject)? => {
            require_subject(parsed, registry, subject)?
        }
        None if parsed.has("set") && !parsed.has("global") => {
            return Err(ToolExit::error(
                "Name a subject, or add --global to change the default of all subjects.",
            ));
        }
        _ => {}
    }
    if let Some(level) = parsed.value("set")? {
        changes::set_level(registry, subject, &level.to_uppercase().replace('-', "_"))?;
    } else if parsed.has("unset") {
        changes::remove_level(registry, subject.ok_or_else(|| ToolExit::error("--unset needs a subject."))?)?;
    }
    let level = changes::level(registry, subject)?;
    let is_default = !subject.map_or(Ok(false), |subject| changes::has_own_level(registry, subject))?;
    match subject {
        _ if parsed.has("json") => {
            say!("{:#}", json!({ "subject": subject, "compatibility": level, "is_default": is_default }));
        }
        Some(subject) if is_default => {
            say!("The compatibility of {subject} is {level}, the registry's default.")
        }
        Some(subject) => say!("The compatibility of {subject} is {level}."),
        None => say!("The registry's default compatibility is {level}."),
    }
    Ok(())
}

fn list(registry: &Registry, as_json: bool) -> Result<(), ToolExit> {
    let subjects = registry.call("GET", "/subjects", None)?;
    let mut rows = Vec::new();
    for subject in subjects.as_array().into_iter().flatten().filter_map(Value::as_str) {
        let latest =
            match registry.call("GET", &format!("/subjects/{}/versions/latest", escape(subject)), None) {
                // The subject was deleted meanwhile.
                Err(error) if error.is_not_found() => continue,
                outcome => outcome?,
            };
        let format = latest["schemaType"].as_str().unwrap_or("AVRO");
        rows.push(
            json!({ "subject": subject, "version": latest["version"], "id": latest["id"], "format": format }),
        );
    }
    table(&["subject", "version", "id", "format"], rows, as_json);
    Ok(())
}

fn warn(warnings: &[String]) {
    for warning in warnings {
        eprintln!("WARN {warning}");
    }
}

fn request(parsed: &Parsed) -> Result<Value, ToolExit> {
    let path = parsed.value("file")?.ok_or_else(|| ToolExit::error("Name the schema with --file."))?;
    let text = json_input::file(path).map_err(ToolExit::error)?;
    let format = match parsed.value("format")? {
        Some(name) => Format::named(name),
        None => format_of(path, &text),
    };
    let format =
        format.ok_or_else(|| ToolExit::error("Name the format: --format avro, protobuf or json."))?;
    let references = parsed.values("reference").into_iter().map(reference).collect::<Result<Vec<_>, _>>()?;
    Ok(json!({ "schemaType": format.name(), "schema": text, "references": references }))
}

pub fn format_of(path: &str, text: &str) -> Option<Format> {
    match path.rsplit('.').next()?.to_ascii_lowercase().as_str() {
        "avsc" | "avro" => Some(Format::Avro),
        "proto" => Some(Format::Protobuf),
        // Many Avro schemas are saved as .json, and a JSON Schema has no such type.
        "json" if text.parse::<Value>().is_ok_and(|schema| schema["type"] == "record") => Some(Format::Avro),
        "json" => Some(Format::Json),
        _ => None,
    }
}

fn reference(text: &str) -> Result<Value, ToolExit> {
    let parts = || {
        let (name, rest) = text.split_once('=')?;
        let (subject, version) = rest.rsplit_once(':')?;
        Some(json!({ "name": name, "subject": subject, "version": version.parse::<i32>().ok()? }))
    };
    parts().ok_or_else(|| ToolExit::error(format!("--reference {text} is not NAME=SUBJECT:VERSION.")))
}
