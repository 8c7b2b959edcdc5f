//! A JSON Schema as a Connect schema. A schema that allows every value gives data without a schema.

use std::collections::BTreeSet;

use barnabas_schema_client::Stored;
use connect_api::{Error, Result, Schema, SchemaBuilder, Type};
use serde_json::Value as Json;

use super::{ENUM, ONE_OF, Settings};
use crate::budget::Expansion;
use crate::json::parse::Parser;
use crate::json::read::Reader as ValueReader;

/// A part of a document, and the document's number.
#[derive(Clone, Copy)]
struct Part<'a>(&'a Json, usize);

impl<'a> Part<'a> {
    fn get(self, name: &str) -> Option<Part<'a>> {
        Some(Part(self.0.get(name)?, self.1))
    }

    fn items(self, name: &str) -> Vec<Part<'a>> {
        self.0[name].as_array().into_iter().flatten().map(|item| Part(item, self.1)).collect()
    }
}

struct Reader<'a> {
    settings: Settings,
    /// The schema, and then its references with their names.
    documents: &'a [(&'a str, Json)],
    expansion: Expansion,
}

pub(super) fn read(stored: &Stored, settings: Settings, version: Option<i32>) -> Result<Option<Schema>> {
    let imports = stored.imports.iter().map(|import| (import.name.as_str(), &import.text));
    let parse = |(name, text): (_, &String)| {
        Ok((name, serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(Error::data)?))
    };
    let documents =
        [("", &stored.definition.text)].into_iter().chain(imports).map(parse).collect::<Result<Vec<_>>>()?;
    let schema = Reader { settings, documents: &documents, expansion: Expansion::default() }
        .schema(Part(&documents[0].1, 0))?;
    Ok(schema.map(|schema| {
        schema.version().or(version).into_iter().fold(schema.to_builder(), SchemaBuilder::version).build()
    }))
}

impl<'a> Reader<'a> {
    fn schema(&mut self, part: Part<'a>) -> Result<Option<Schema>> {
        let reference = self.referred(part)?;
        self.expansion.enter(reference.as_ref().map(|(_, name)| name.as_str()))?;
        let schema = match reference {
            Some((target, _)) => self.schema(target)?,
            None => self.builder(part)?.map(|builder| self.annotated(builder, part.0)).transpose()?,
        };
        self.expansion.leave();
        Ok(schema)
    }

    /// The target of a `$ref`, and a name that only this target has.
    fn referred(&self, Part(json, document): Part<'a>) -> Result<Option<(Part<'a>, String)>> {
        let Some(reference) = json["$ref"].as_str() else { return Ok(None) };
        let (uri, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let is_named = |(name, json): &(&str, Json)| {
            *name == uri
                || json["$id"] == uri
                || (!name.is_empty() && name.rsplit('/').next() == uri.rsplit('/').next())
        };
        let exact = self.documents.iter().position(|(name, _)| *name == uri);
        let document = if uri.is_empty() {
            Some(document)
        } else {
            exact.or_else(|| self.documents.iter().position(is_named))
        };
        let target = document.and_then(|index| {
            Some((
                Part(self.documents[index].1.pointer(pointer)?, index),
                format!("{}#{pointer}", self.documents[index].0),
            ))
        });
        target.map(Some).ok_or_else(|| {
            Error::data(format_args!(
                "The $ref {reference} is no JSON pointer into the schema or its references"
            ))
        })
    }

    fn builder(&mut self, part: Part<'a>) -> Result<Option<SchemaBuilder>> {
        let json = part.0;
        let branches = [part.items("oneOf"), part.items("anyOf")].concat();
        let mut properties = Vec::new();
        self.properties(part, &mut properties)?;
        let types: Vec<&str> = part
            .items("type")
            .iter()
            .map(|one| one.0)
            .chain([&json["type"]])
            .filter_map(Json::as_str)
            .collect();
        if !branches.is_empty()
            && properties.is_empty()
            && types.iter().all(|kind| ["object", "null"].contains(kind))
        {
            let (nulls, others): (Vec<_>, Vec<_>) =
                branches.into_iter().partition(|branch| branch.0["type"] == "null");
            return Ok(union(
                others.into_iter().map(|branch| self.schema(branch)).collect::<Result<_>>()?,
                !nulls.is_empty(),
            ));
        }
        if !properties.is_empty() {
            self.add_properties_of_branches(branches, &mut properties)?;
        }
        if !types.is_empty() {
            let typed = types
                .iter()
                .filter(|kind| **kind != "null")
                .map(|kind| Ok(self.typed(kind, part, &properties)?.map(SchemaBuilder::build)));
            return Ok(union(typed.collect::<Result<_>>()?, types.contains(&"null")));
        }
        let implied = match json
            .get("const")
            .or_else(|| json["enum"].as_array()?.iter().find(|value| !value.is_null()))
        {
            Some(Json::String(_)) => "string",
            Some(Json::Bool(_)) => "boolean",
            Some(Json::Number(number)) if number.is_i64() => "integer",
            Some(Json::Number(_)) => "number",
            _ if !properties.is_empty() => "object",
            _ if json.get("items").is_some() => "array",
            _ => {
                let all = part.items("allOf").into_iter().find_map(|one| self.schema(one).transpose());
                return Ok(all.transpose()?.map(|schema| schema.to_builder()));
            }
        };
        let has_null = part.items("enum").iter().any(|value| value.0.is_null());
        Ok(self.typed(implied, part, &properties)?.map(|builder| builder.optional_if(has_null)))
    }

    fn typed(
        &mut self,
        kind: &str,
        part: Part<'a>,
        properties: &[Property<'a>],
    ) -> Result<Option<SchemaBuilder>> {
        let mark = part.0["connect.type"].as_str().unwrap_or_default();
        let marked = Type::ALL
            .into_iter()
            .find(|kind| kind.is_primitive() && kind.to_string().eq_ignore_ascii_case(mark));
        let mut inner = |path: &[&str]| {
            path.iter().try_fold(part, |part, name| part.get(name)).map_or(Ok(None), |part| self.schema(part))
        };
        Ok(Some(match (kind, mark) {
            ("boolean", _) => SchemaBuilder::new(Type::Boolean),
            ("integer", _) => SchemaBuilder::new(marked.unwrap_or(Type::Int64)),
            ("number", _) => SchemaBuilder::new(marked.unwrap_or(Type::Float64)),
            ("string", "bytes") => SchemaBuilder::new(Type::Bytes),
            ("string", _) => self.string(part)?,
            ("array", "map") => SchemaBuilder::map(
                inner(&["items", "properties", "key"])?,
                inner(&["items", "properties", "value"])?,
            ),
            ("array", _) => SchemaBuilder::array(inner(&["items"])?),
            // Confluent's converter reads an object without properties as an empty struct, which drops its members.
            ("object", _) if mark == "map" || (properties.is_empty() && part.get("properties").is_none()) => {
                SchemaBuilder::map(Schema::of(Type::String), inner(&["additionalProperties"])?)
            }
            ("object", _) => self.structure(properties)?,
            _ => return Ok(None),
        }))
    }

    fn string(&mut self, part: Part<'a>) -> Result<SchemaBuilder> {
        let symbols: Vec<&str> = part.items("enum").iter().filter_map(|symbol| symbol.0.as_str()).collect();
        self.expansion.count(symbols.iter().map(|symbol| 64 + symbol.len()).sum::<usize>() / 512)?;
        let builder = symbols
            .iter()
            .take(1)
            .fold(SchemaBuilder::new(Type::String), |builder, _| builder.parameter(ENUM, ""));
        Ok(symbols
            .iter()
            .fold(builder, |builder, symbol| builder.parameter(format!("{ENUM}.{symbol}"), *symbol)))
    }

    /// Collects the properties of an object and of everything in its `allOf`.
    fn properties(&mut self, part: Part<'a>, found: &mut Vec<Property<'a>>) -> Result<()> {
        let required: BTreeSet<&str> =
            part.items("required").iter().filter_map(|name| name.0.as_str()).collect();
        let own = part.0["properties"].as_object().into_iter().flatten();
        self.expansion.count((own.clone().count() + required.len()) / 8)?;
        found.extend(own.map(|(name, json)| Property {
            name,
            part: Part(json, part.1),
            is_required: required.contains(name.as_str()),
        }));
        let referred = self.referred(part)?.map(|(target, _)| target);
        for inner in part.items("allOf").into_iter().chain(referred) {
            self.expansion.enter(None)?;
            self.properties(inner, found)?;
            self.expansion.leave();
        }
        Ok(())
    }

    /// An object with properties of its own also has those of its branches, which would otherwise be dropped.
    fn add_properties_of_branches(
        &mut self,
        branches: Vec<Part<'a>>,
        found: &mut Vec<Property<'a>>,
    ) -> Result<()> {
        let (mut names, mut more) =
            (BTreeSet::from_iter(found.iter().map(|property| property.name)), Vec::new());
        branches.into_iter().try_for_each(|branch| self.properties(branch, &mut more))?;
        let new = more.into_iter().filter(|property| names.insert(property.name));
        found.extend(new.map(|property| Property { is_required: false, ..property }));
        Ok(())
    }

    fn structure(&mut self, properties: &[Property<'a>]) -> Result<SchemaBuilder> {
        let mut sorted: Vec<_> = properties.iter().collect();
        sorted.sort_by_key(|property| property.part.0["connect.index"].as_u64().unwrap_or(u64::MAX));
        sorted.into_iter().try_fold(
            SchemaBuilder::structure(),
            |builder, Property { name, part, is_required }| {
                let untyped = || {
                    Error::data(format_args!(
                        "The property {name} has no type, which a field of a struct needs"
                    ))
                };
                let schema = self.schema(*part)?.ok_or_else(untyped)?;
                let is_optional =
                    schema.is_optional() || (self.settings.has_optional_properties && !is_required);
                Ok(builder.field(*name, schema.to_builder().optional_if(is_optional)))
            },
        )
    }

    fn annotated(&mut self, mut builder: SchemaBuilder, json: &Json) -> Result<Schema> {
        let copied = ["title", "description", "connect.parameters", "default"]
            .map(|name| json.get(name).map(Json::to_string));
        self.expansion.count(copied.iter().flatten().map(String::len).sum::<usize>() / 512)?;
        let has_name = builder.clone().build().name().is_some();
        builder = json["title"].as_str().filter(|_| !has_name).into_iter().fold(builder, SchemaBuilder::name);
        builder = json["description"].as_str().into_iter().fold(builder, SchemaBuilder::doc);
        builder = json["connect.version"]
            .as_i64()
            .map(|version| version as i32)
            .into_iter()
            .fold(builder, SchemaBuilder::version);
        for (name, value) in json["connect.parameters"].as_object().into_iter().flatten() {
            builder =
                builder.parameter(name, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
        let schema = builder.build();
        let [.., Some(default)] = copied else { return Ok(schema) };
        // A default that does not fit is left out. So is a struct, because a schema cannot contain a value of itself.
        let value = ValueReader::new(self.settings.style, 0)
            .value(Some(&schema), Some(&Parser::new(&default).value()?));
        let value = value.ok().filter(|value| value.as_struct().is_none() && schema.validate(value).is_ok());
        Ok(value.into_iter().fold(schema.to_builder(), SchemaBuilder::default_value).build())
    }
}

struct Property<'a> {
    name: &'a str,
    part: Part<'a>,
    is_required: bool,
}

/// One branch is that branch. If a branch has no schema, the whole has none.
fn union(branches: Vec<Option<Schema>>, has_null: bool) -> Option<SchemaBuilder> {
    let branches: Vec<Schema> = branches.into_iter().collect::<Option<_>>()?;
    match &branches[..] {
        [] => None,
        [only] => Some(only.to_builder().optional_if(has_null || only.is_optional())),
        _ => Some(branches.iter().enumerate().fold(
            SchemaBuilder::structure().name(ONE_OF).optional_if(has_null),
            |union, (index, branch)| {
                union.field(format!("{ONE_OF}.field.{index}"), branch.to_builder().optional())
            },
        )),
    }
}
