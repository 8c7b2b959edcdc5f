//! What a schema id stands for: the text with its references, metadata and rules. Fields are in the order of Confluent's JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use md5::{Digest, Md5};
use schemas::Format;
use schemas::wire::Guid;
use serde::{Deserialize, Deserializer, Serialize};

/// The property of the metadata in which the registry notes the number of the version.
pub const VERSION_PROPERTY: &str = "confluent:version";

/// Reads `null` like a missing field.
pub fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(json: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(json)?.unwrap_or_default())
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Content {
    pub schema_type: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Box<Metadata>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Box<RuleSet>>,
    /// The text is most of a record or an answer, and each of them writes it in its own way.
    #[serde(skip)]
    pub schema: String,
    #[serde(skip)]
    pub forms: Forms,
}

/// The way in which the text of a stored schema is written before it is compared with a proposed one.
#[derive(Clone, Copy)]
pub struct Form {
    pub is_normalized: bool,
    /// Avro's references are replaced by the types that they name.
    pub is_inlined: bool,
}

/// A hash of the text in each form, so that a search parses each stored schema only once.
#[derive(Clone, Debug, Default)]
pub struct Forms {
    hashes: [[OnceLock<Option<[u8; 16]>>; 2]; 2],
    is_sorted: OnceLock<bool>,
}

impl Forms {
    pub fn hash(text: &str) -> [u8; 16] {
        Md5::digest(text).into()
    }

    pub fn get(&self, form: Form, text: impl FnOnce() -> Option<String>) -> Option<[u8; 16]> {
        let slot = &self.hashes[usize::from(form.is_normalized)][usize::from(form.is_inlined)];
        *slot.get_or_init(|| text().as_deref().map(Forms::hash))
    }
}

/// A cache is no part of the content.
impl PartialEq for Forms {
    fn eq(&self, _: &Forms) -> bool {
        true
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    #[serde(deserialize_with = "gateway::quoted::required")]
    pub version: i32,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Metadata {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    pub sensitive: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RuleSet {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub migration_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub domain_rules: Vec<Rule>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub encoding_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enable_at: Option<String>,
}

/// The registry keeps rules. The serializers run them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Rule {
    #[serde(deserialize_with = "or_default")]
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    doc: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mode: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    r#type: Option<String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    tags: BTreeSet<String>,
    #[serde(deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
    params: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expr: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_success: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_failure: Option<String>,
    #[serde(deserialize_with = "or_default")]
    disabled: bool,
}

/// Reads numbers and booleans as their text, as Confluent's registry does.
fn texts<'de, D: Deserializer<'de>>(json: D) -> Result<BTreeMap<String, String>, D::Error> {
    let values: BTreeMap<String, serde_json::Value> = or_default(json)?;
    let text = |value: serde_json::Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Ok(values.into_iter().map(|(key, value)| (key, text(value))).collect())
}

/// A missing `schemaType` is Avro.
pub fn schema_type(given: Option<String>) -> String {
    given.filter(|name| !name.is_empty()).unwrap_or_else(|| Format::Avro.name().to_owned())
}

impl Content {
    /// Confluent's fingerprint: MD5 over all texts, without separators.
    pub fn guid(&self) -> Guid {
        let mut hash = Md5::new_with_prefix(&self.schema);
        for Reference { name, subject, version } in &self.references {
            hash = hash.chain_update(name).chain_update(subject).chain_update(version.to_be_bytes());
        }
        if let Some(metadata) = &self.metadata {
            hash.update([1]);
            let tags = metadata.tags.iter().flat_map(|(path, tags)| [path].into_iter().chain(tags));
            tags.chain(pairs(&metadata.properties))
                .chain(&metadata.sensitive)
                .for_each(|text| hash.update(text));
        }
        if let Some(rules) = &self.rule_set {
            hash.update([1]);
            for rule in rules.lists().into_iter().flatten() {
                let head = [&rule.doc, &rule.kind, &rule.mode, &rule.r#type].into_iter().flatten();
                let tail = [&rule.expr, &rule.on_success, &rule.on_failure].into_iter().flatten();
                let texts = [&rule.name]
                    .into_iter()
                    .chain(head)
                    .chain(&rule.tags)
                    .chain(pairs(&rule.params))
                    .chain(tail);
                texts.for_each(|text| hash.update(text));
                hash.update(&[1][..usize::from(rule.disabled)]);
            }
        }
        Guid(hash.finalize().into())
    }

    /// Whether `text` differs from this schema only in its spacing, or in the order of JSON members. Karapace rewrites a
    /// schema in this way and keeps its id.
    pub fn is_respelled_as(&self, text: &str) -> bool {
        let json = |text| serde_json::from_str::<serde_json::Value>(text).ok();
        match json(&self.schema) {
            Some(own) => Some(own) == json(text),
            None => self.schema.split_whitespace().eq(text.split_whitespace()),
        }
    }

    /// Whether the text is JSON in which the members of every object are sorted, as Karapace stores Avro and JSON Schema.
    pub fn has_sorted_members(&self) -> bool {
        fn is_sorted(value: &serde_json::Value) -> bool {
            match value {
                serde_json::Value::Array(items) => items.iter().all(is_sorted),
                serde_json::Value::Object(members) => {
                    members.keys().is_sorted() && members.values().all(is_sorted)
                }
                _ => true,
            }
        }
        *self
            .forms
            .is_sorted
            .get_or_init(|| serde_json::from_str(&self.schema).is_ok_and(|value| is_sorted(&value)))
    }

    pub fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }
}

fn pairs(map: &BTreeMap<String, String>) -> impl Iterator<Item = &String> {
    map.iter().flat_map(|(key, value)| [key, value])
}

impl Metadata {
    /// The metadata without `VERSION_PROPERTY`. Metadata that has nothing else is like none.
    pub fn unnumbered(metadata: Option<&Metadata>) -> Option<Box<Metadata>> {
        let mut rest = metadata?.clone();
        let was_numbered = rest.properties.remove(VERSION_PROPERTY).is_some();
        (!was_numbered || rest != Metadata::default()).then(|| Box::new(rest))
    }

    /// Merges the layers. A later one wins.
    pub fn merged(layers: [Option<&Metadata>; 3]) -> Option<Box<Metadata>> {
        let merge = |mut all: Metadata, layer: Metadata| {
            all.tags.extend(layer.tags);
            all.properties.extend(layer.properties);
            all.sensitive.extend(layer.sensitive);
            all
        };
        layers.into_iter().flatten().cloned().reduce(merge).map(Box::new)
    }
}

impl RuleSet {
    fn lists(&self) -> [&Vec<Rule>; 3] {
        [&self.migration_rules, &self.domain_rules, &self.encoding_rules]
    }

    pub fn has_type(&self, wanted: &str) -> bool {
        self.lists().into_iter().flatten().any(|rule| rule.r#type.as_deref() == Some(wanted))
    }

    pub fn remove(&mut self, names: &BTreeSet<&str>) {
        for rules in [&mut self.migration_rules, &mut self.domain_rules, &mut self.encoding_rules] {
            rules.retain(|rule| !names.contains(rule.name.as_str()));
        }
    }

    /// Merges the layers. A later rule replaces an earlier one of its name.
    pub fn merged(layers: [Option<&RuleSet>; 3]) -> Option<Box<RuleSet>> {
        let merge = |mut all: RuleSet, layer: RuleSet| {
            all.remove(&layer.lists().into_iter().flatten().map(|rule| rule.name.as_str()).collect());
            all.migration_rules.extend(layer.migration_rules);
            all.domain_rules.extend(layer.domain_rules);
            all.encoding_rules.extend(layer.encoding_rules);
            RuleSet { enable_at: layer.enable_at.or(all.enable_at), ..all }
        };
        layers.into_iter().flatten().cloned().reduce(merge).map(Box::new)
    }

    /// Also refuses the kinds and modes that Confluent's registry could not read from the topic.
    pub fn validate(&self) -> Result<(), String> {
        let modes = [
            ["UPGRADE", "DOWNGRADE", "UPDOWN"],
            ["WRITE", "READ", "WRITEREAD"],
            ["WRITE", "READ", "WRITEREAD"],
        ];
        let is_among = |value: &Option<String>, known: &[&str]| {
            value.as_deref().is_none_or(|value| known.contains(&value))
        };
        for (rules, modes) in self.lists().into_iter().zip(modes) {
            let mut names = BTreeSet::new();
            for Rule { name, kind, mode, .. } in rules {
                if name.is_empty() || !names.insert(name) {
                    return Err(format!("each rule needs a name of its own, but one is named '{name}'"));
                } else if !is_among(kind, &["TRANSFORM", "CONDITION"]) {
                    return Err(format!("the kind of the rule '{name}' must be TRANSFORM or CONDITION"));
                } else if !is_among(mode, &modes) {
                    return Err(format!("the mode of the rule '{name}' must be one of {}", modes.join(", ")));
                }
            }
        }
        match is_among(&self.enable_at, &["ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"]) {
            true => Ok(()),
            false => Err("enableAt must be ALL, CLIENT, GATEWAY, SERVER or NONE".to_owned()),
        }
    }
}
