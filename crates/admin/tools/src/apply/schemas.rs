//! Subjects of the schema registry: the latest schema and the compatibility level. The registry decides whether two
//! texts are the same schema.

use std::collections::BTreeSet;

use barnabas_schema_client::{Definition, Error, Format, Registry, changes, escape};
use client::Properties;
use serde_json::{Value, json};
use text::Fault;

use super::file::{ReadSource, Source};
use super::plan::{Action, Change};
use super::prefixes::Prefixes;
use super::resource::{Id, Kind, Resource, Resources};
use super::yaml::Node;
use crate::ToolExit;
use crate::schemas::LEVELS;

pub const SCHEMA: &str = "schema";
const FORMAT: &str = "format";
/// The field is a JSON array.
pub const REFERENCES: &str = "references";
const LEVEL: &str = "compatibility";

pub fn parse(item: &Node, read: ReadSource<'_>) -> Result<(Id, Resource), Fault> {
    item.check_keys(&["subject", SCHEMA, "file", FORMAT, REFERENCES, LEVEL])?;
    let (path, text) = match (item.get(SCHEMA), item.get("file")) {
        (Some(text), None) => ("", text.text()?.to_owned()),
        (None, Some(path)) => {
            (path.name()?, read(Source::File(path.name()?)).map_err(|reason| path.fault(reason))?)
        }
        _ => return Err(item.fault("a subject needs either schema or file")),
    };
    let format = match crate::schemas::format_of(path, &text) {
        Some(format) if item.get(FORMAT).is_none() => format,
        _ => item.required(FORMAT)?.choice(&[Format::Avro, Format::Protobuf, Format::Json], Format::name)?,
    };
    let mut references = Vec::new();
    for node in item.get(REFERENCES).into_iter().flat_map(Node::items) {
        node.check_keys(&["name", "subject", "version"])?;
        references.push(json!({
            "name": node.required("name")?.name()?,
            "subject": node.required("subject")?.name()?,
            "version": node.required("version")?.count(i32::MAX)?,
        }));
    }
    let mut fields = fields_of(&json!({ "schemaType": format.name(), SCHEMA: text, REFERENCES: references }));
    if let Some(node) = item.get(LEVEL) {
        fields.insert(LEVEL.to_owned(), node.choice(&LEVELS, |name| name)?.to_owned());
    }
    Ok((Id::Schema(item.required("subject")?.name()?.to_owned()), fields.into()))
}

/// Converts from the form that the registry uses, and `request` converts back.
fn fields_of(version: &Value) -> Properties {
    Properties::from([
        (FORMAT.to_owned(), version["schemaType"].as_str().unwrap_or("AVRO").to_lowercase()),
        (SCHEMA.to_owned(), version[SCHEMA].as_str().unwrap_or_default().to_owned()),
        (REFERENCES.to_owned(), json!(version[REFERENCES].as_array().unwrap_or(&Vec::new())).to_string()),
    ])
}

fn request(fields: &Properties) -> Value {
    json!({ "schemaType": fields[FORMAT].to_uppercase(), SCHEMA: fields[SCHEMA], REFERENCES: references(fields) })
}

fn references(fields: &Properties) -> Vec<Value> {
    serde_json::from_str(&fields[REFERENCES]).unwrap_or_default()
}

/// The subjects that a resource refers to.
pub fn imports(id: &Id, resource: &Resource) -> Vec<Id> {
    if id.kind() == Kind::Schemas { imports_of(&resource.fields) } else { Vec::new() }
}

fn imports_of(fields: &Properties) -> Vec<Id> {
    references(fields)
        .iter()
        .filter_map(|reference| Some(Id::Schema(reference["subject"].as_str()?.to_owned())))
        .collect()
}

/// Sorts each resource after those that it refers to. The registry reports a cycle.
pub fn imports_first(resources: &Resources) -> Vec<(&Id, &Resource)> {
    let mut sorted = Vec::new();
    let mut seen = BTreeSet::new();
    let mut stack: Vec<_> = resources.iter().rev().map(|entry| (entry, false)).collect();
    while let Some((entry @ (id, resource), is_ready)) = stack.pop() {
        if is_ready {
            sorted.push(entry);
        } else if seen.insert(id) {
            stack.push((entry, true));
            stack.extend(
                imports(id, resource).iter().filter_map(|id| Some((resources.get_key_value(id)?, false))),
            );
        }
    }
    sorted
}

pub fn export(subject: &str, resource: &Resource) -> Value {
    let mut item = json!({ "subject": subject });
    for (key, value) in &resource.fields {
        match key.as_str() {
            REFERENCES if value == "[]" => {}
            REFERENCES => item[key] = references(&resource.fields).into(),
            _ => item[key] = json!(value),
        }
    }
    item
}

pub fn read(
    registry: &Registry,
    wanted: &Resources,
    all: bool,
    prefixes: &Prefixes,
) -> Result<Resources, Error> {
    let mut found = Resources::new();
    for subject in
        registry.call("GET", "/subjects", None)?.as_array().into_iter().flatten().filter_map(Value::as_str)
    {
        let id = Id::Schema(subject.to_owned());
        if all && prefixes.owns(&id) || wanted.contains_key(&id) {
            found.extend(
                read_subject(registry, &escape(subject), wanted.get(&id))?.map(|resource| (id, resource)),
            );
        }
    }
    Ok(found)
}

fn read_subject(
    registry: &Registry,
    subject: &str,
    wanted: Option<&Resource>,
) -> Result<Option<Resource>, Error> {
    let find = |method, path: String, body: Option<Value>| match registry.call(method, &path, body.as_ref()) {
        // 422 is an invalid schema, which `check` reports, or one whose references do not exist yet.
        Err(Error::Refused { status: 404 | 422, .. }) => Ok(None),
        outcome => outcome.map(Some),
    };
    let Some(latest) = find("GET", format!("/subjects/{subject}/versions/latest"), None)? else {
        return Ok(None);
    };
    let mut resource = Resource::from(fields_of(&latest));
    if let Some(schema) = wanted.map(|wanted| request(&wanted.fields))
        && fields_of(&schema) != resource.fields
        && let Some(same) = find("POST", format!("/subjects/{subject}"), Some(schema.clone()))?
    {
        if same["version"] == latest["version"] {
            resource.fields = fields_of(&schema);
        } else {
            resource.problem = Some(format!(
                "the file has version {}, but the latest is {}. Update the file, or delete the newer versions",
                same["version"], latest["version"]
            ));
        }
    }
    let config = find("GET", format!("/config/{subject}"), None)?.unwrap_or_default();
    resource
        .fields
        .extend(config["compatibilityLevel"].as_str().map(|level| (LEVEL.to_owned(), level.to_owned())));
    Ok(Some(resource))
}

/// The registry can check a schema only against the references and the level that it has now.
pub fn check(
    registry: &Registry,
    subject: &str,
    change: &Change,
    earlier: &[Change],
) -> Result<(), ToolExit> {
    let imports = imports_of(&change.new);
    if earlier.iter().any(|other| other.is_difference() && imports.contains(&other.id)) {
        return Ok(());
    }
    let mut definition =
        Definition::new(Format::named(&change.new[FORMAT]).unwrap_or_default(), &change.new[SCHEMA]);
    definition.references = serde_json::from_str(&change.new[REFERENCES]).unwrap_or_default();
    registry.parse(subject, definition)?;
    for warning in changes::warnings(registry, subject, &request(&change.new)) {
        eprintln!("WARN {subject}: {warning}");
    }
    if change.action == Action::Update && change.old.get(LEVEL) == change.new.get(LEVEL) {
        let answer = changes::check(registry, subject, &request(&change.new))?;
        if answer["is_compatible"] != true {
            let reason = answer["messages"][0].as_str().unwrap_or_default();
            return Err(ToolExit::error(format!("the schema is not compatible with the subject. {reason}")));
        }
    }
    Ok(())
}

pub fn write(registry: &Registry, subject: &str, change: &Change) -> Result<(), Error> {
    let path = format!("/subjects/{}", escape(subject));
    if change.action == Action::Delete {
        return changes::delete(registry, &path, false);
    }
    // The level comes first, because it decides whether the schema is accepted.
    match change.fields().find(|(key, _)| *key == LEVEL) {
        Some((_, Some(level))) => changes::set_level(registry, Some(subject), level)?,
        Some((_, None)) => changes::remove_level(registry, subject)?,
        None => {}
    }
    if change.fields().any(|(key, _)| key != LEVEL) {
        registry.call("POST", &format!("{path}/versions"), Some(&request(&change.new)))?;
    }
    Ok(())
}
