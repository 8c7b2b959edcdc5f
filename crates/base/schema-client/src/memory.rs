//! A registry in this process, for tests. It answers the requests of the client, so all else runs as with a real one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use percent_encoding::percent_decode_str;
use schemas::{Level, Policy};
use serde_json::{Value, json};

use crate::{Definition, Error, Guid, Registry, Schema, Stored, lock};

#[derive(Default)]
pub(crate) struct Memory(Mutex<Contents>);

#[derive(Default)]
struct Contents {
    /// The id of a schema is its index plus one.
    schemas: Vec<Arc<Stored>>,
    /// The index of each version's schema.
    subjects: BTreeMap<String, Vec<usize>>,
    /// The compatibility level of each subject, and under `None` that of all others.
    levels: BTreeMap<Option<String>, Level>,
}

impl Memory {
    pub fn answer(&self, client: &Registry, method: &str, path: &str, body: &Value) -> Result<Value, Error> {
        let (route, query) = path.split_once('?').unwrap_or((path, ""));
        let decoded =
            Vec::from_iter(route.split('/').skip(1).map(|part| percent_decode_str(part).decode_utf8_lossy()));
        let parts = Vec::from_iter(decoded.iter().map(|part| &**part));
        // Parsing asks this registry for the references, so it must not hold the lock.
        let given =
            |subject| parse(client, subject, body, query.split('&').any(|pair| pair == "normalize=true"));
        let contents = || lock(&self.0);
        match (method, &parts[..]) {
            ("POST", ["subjects", subject, "versions"]) => {
                given(subject).and_then(|new| contents().register(subject, new))
            }
            ("POST", ["subjects", subject]) => {
                given(subject).and_then(|schema| contents().look_up(subject, &schema))
            }
            ("GET", ["subjects"]) => Ok(contents().subjects.keys().cloned().collect()),
            ("GET", ["subjects", subject, "versions"]) => {
                Ok((1..=contents().versions(subject)?.len()).collect())
            }
            ("GET", ["subjects", subject, "versions", version]) => contents().version(subject, version),
            ("GET", ["schemas", "ids", id]) => contents().by_id(id.parse().ok()),
            ("GET", ["schemas", "guids", guid]) => contents()
                .by_id(guid.parse().ok().and_then(|Guid(bytes)| u128::from_be_bytes(bytes).try_into().ok())),
            ("PUT", ["config"]) => contents().set_level(None, body),
            ("PUT", ["config", subject]) => contents().set_level(Some(subject), body),
            _ => Err(Error::Config(format!(
                "the registry in memory does not support {method} {route}: use a real one"
            ))),
        }
    }
}

/// Parses the schema of a request, with the text that a registry stores.
fn parse(client: &Registry, subject: &str, body: &Value, normalizes: bool) -> Result<Arc<Stored>, Error> {
    let parsed = Definition::of_answer(body).and_then(|definition| {
        let schema = &client.parse(subject, definition.clone())?.schema;
        schema.validate()?;
        let text = if normalizes { schema.normalized() } else { schema.canonical() };
        client.parse(subject, Definition { text, ..definition })
    });
    parsed.map_err(|error| refused(422, 42201, format!("Invalid schema: {error}")))
}

impl Contents {
    fn versions(&self, subject: &str) -> Result<&[usize], Error> {
        let versions = self.subjects.get(subject).map(Vec::as_slice);
        versions.ok_or_else(|| refused(404, 40401, format!("Subject '{subject}' not found.")))
    }

    fn version(&self, subject: &str, version: &str) -> Result<Value, Error> {
        let versions = self.versions(subject)?;
        let number =
            if matches!(version, "latest" | "-1") { versions.len() } else { version.parse().unwrap_or(0) };
        let index = number.checked_sub(1).and_then(|position| versions.get(position));
        let mut answer = self
            .describe(*index.ok_or_else(|| refused(404, 40402, format!("Version {version} not found.")))?);
        answer["subject"] = subject.into();
        answer["version"] = number.into();
        Ok(answer)
    }

    fn by_id(&self, id: Option<usize>) -> Result<Value, Error> {
        let id = id.filter(|id| (1..=self.schemas.len()).contains(id)).ok_or_else(no_schema)?;
        Ok(self.describe(id - 1))
    }

    fn look_up(&self, subject: &str, schema: &Stored) -> Result<Value, Error> {
        let is_same = |index: &usize| self.schemas[*index].definition == schema.definition;
        let position = self.versions(subject)?.iter().position(is_same).ok_or_else(no_schema)?;
        self.version(subject, &(position + 1).to_string())
    }

    fn register(&mut self, subject: &str, new: Arc<Stored>) -> Result<Value, Error> {
        if let Ok(known) = self.look_up(subject, &new) {
            return Ok(known);
        }
        let versions = self.versions(subject).unwrap_or_default();
        let earlier: Vec<&Schema> = versions.iter().map(|index| &self.schemas[*index].schema).collect();
        let level =
            self.levels.get(&Some(subject.to_owned())).or(self.levels.get(&None)).unwrap_or(&Level::Backward);
        level.check(Policy::Strict, &new.schema, &earlier).map_err(|refusal| {
            let first = refusal.differences.first().map_or("", |difference| &difference.description);
            refused(
                409,
                40901,
                format!("The schema is incompatible with an earlier one of {subject}: {first}"),
            )
        })?;
        let known = self.schemas.iter().position(|known| known.definition == new.definition);
        let index = known.unwrap_or_else(|| {
            self.schemas.push(new);
            self.schemas.len() - 1
        });
        self.subjects.entry(subject.to_owned()).or_default().push(index);
        self.version(subject, "latest")
    }

    fn set_level(&mut self, subject: Option<&str>, body: &Value) -> Result<Value, Error> {
        let level = body["compatibility"].as_str().and_then(Level::named);
        let level = level.ok_or_else(|| refused(422, 42203, "Invalid compatibility level.".to_owned()))?;
        self.levels.insert(subject.map(str::to_owned), level);
        Ok(json!({"compatibility": level.name()}))
    }

    /// The GUID is the id, not a fingerprint.
    fn describe(&self, index: usize) -> Value {
        let id = index + 1;
        let mut answer = self.schemas[index].definition.to_json();
        answer["id"] = id.into();
        answer["guid"] = Guid((id as u128).to_be_bytes()).to_string().into();
        answer
    }
}

fn no_schema() -> Error {
    refused(404, 40403, "Schema not found".to_owned())
}

fn refused(status: u16, code: i32, message: String) -> Error {
    Error::Refused { status, code, message }
}
