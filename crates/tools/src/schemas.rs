//! `barnabas schemas`: the subjects of any registry with Confluent's API.

mod logical_changes;

use std::process::ExitCode;

use barnabas_schema_client::{Definition, Error, Format, Registry, Stored, escape};
use serde_json::{Value, json};

use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::{say, table};
use crate::{ToolExit, json_input, services};

const DEFAULT_URL: &str = "http://localhost:8081";

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "schemas",
    about: "Manages the schemas of a registry.",
    options: &[
        flag("list", "Lists the subjects."),
        flag("show", "Prints a schema."),
        flag("register", "Adds a version."),
        flag("check", "Checks whether a schema is compatible."),
        flag("delete", "Deletes a subject or a version."),
        text("subject", "name", "The subject."),
        integer("schema-version", "number", "With --show or --delete: only this version."),
        text("file", "file", "With --register or --check: the schema."),
        text("format", "name", "With --file: avro, protobuf or json (default: by .avsc, .proto or .json)."),
        text("reference", "name=subject:version", "With --file: a schema that it imports. Can be repeated."),
        flag("allow-new", "With --check: succeeds if the subject does not exist yet."),
        flag("json", "Prints JSON."),
        text("schema-registry-url", "url", "The registry (default: that of the profile, or localhost:8081)."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "list",
        "register orders-value --file order.avsc",
        "check orders-value --file order.avsc",
        "show orders-value --schema-version 1",
        "delete orders-value",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

/// The subjects, for completion.
pub fn names(arguments: &[String]) -> Result<Value, ToolExit> {
    Ok(registry(&Parsed::parse(COMMAND_LINE.options, arguments)?)?.call("GET", "/subjects", None)?)
}

fn registry(parsed: &Parsed) -> Result<Registry, ToolExit> {
    services::registry(&services::properties(
        parsed,
        "schema-registry-url",
        services::REGISTRY_URL,
        DEFAULT_URL,
    )?)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let registry = registry(parsed)?;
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
        let changes = changed_logical_types(&registry, subject, &schema);
        let registered = registry.call("POST", &format!("{path}/versions"), Some(&schema))?;
        warn(changes);
        // Only newer registries name the version in their first response. Some do not find every schema that they have
        // just registered, which is no failure of the registration.
        let found = registry.call("POST", &path, Some(&schema)).unwrap_or(registered);
        let version = found["version"]
            .as_i64()
            .map_or_else(|| "a version".to_owned(), |number| format!("version {number}"));
        print(&found, format!("The schema is {version} of {subject}, with id {}.", found["id"]));
    } else if parsed.has("check") {
        // Registries call every schema compatible with a subject that does not exist, such as a misspelled one.
        if !parsed.has("allow-new") {
            match registry.call("GET", &format!("{path}/versions"), None) {
                Err(error) if error.is_not_found() => {
                    let advice = "Check the name, or add --allow-new for its first schema.";
                    return Err(ToolExit::error(format!("There is no subject {subject}. {advice}")));
                }
                outcome => drop(outcome?),
            }
        }
        let schema = request(parsed)?;
        let answer = check(&registry, &path, &schema)?;
        warn(changed_logical_types(&registry, subject, &schema));
        let is_compatible = answer["is_compatible"] == true;
        let reasons = answer["messages"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let reasons: String = reasons.map(|reason| format!("\n  {reason}")).collect();
        let verdict = if is_compatible { "compatible" } else { "not compatible" };
        print(&answer, format!("The schema is {verdict} with {subject}.{reasons}"));
        if !is_compatible {
            return Err(ToolExit::Code(1));
        }
    } else if let Some(version) = version {
        registry.call("DELETE", &format!("{path}/versions/{version}"), None)?;
        say!("Deleted version {version} of {subject}.");
    } else {
        registry.call("DELETE", &path, None)?;
        say!("Deleted subject {subject}.");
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

/// Asks as a registration would: against all versions that the subject's level covers.
pub fn check(registry: &Registry, path: &str, schema: &Value) -> Result<Value, Error> {
    registry.call("POST", &format!("/compatibility{path}/versions?verbose=true"), Some(schema))
}

/// Compares an Avro schema with the subject's latest version. None if there is no version, or the registry fails, which
/// the main request reports.
fn changed_logical_types(registry: &Registry, subject: &str, request: &Value) -> Option<Vec<String>> {
    if request["schemaType"] != Format::Avro.name() {
        return None;
    }
    let latest = registry.version(subject, None).ok()?;
    let mut definition = Definition::new(Format::Avro, request["schema"].as_str()?);
    definition.references = serde_json::from_value(request["references"].clone()).ok()?;
    let new = registry.parse(subject, definition).ok()?;
    let with_imports = |stored: &Stored| -> Option<Vec<Value>> {
        let imports = stored.imports.iter().filter_map(|import| import.text.parse().ok());
        Some([stored.schema.canonical().parse().ok()?].into_iter().chain(imports).collect())
    };
    Some(logical_changes::between(&with_imports(&latest.stored)?, &with_imports(&new)?))
}

fn warn(changes: Option<Vec<String>>) {
    for change in changes.into_iter().flatten() {
        eprintln!("WARN {change} Compatibility checks ignore this.");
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
