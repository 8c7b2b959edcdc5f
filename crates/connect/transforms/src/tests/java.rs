//! Replays what Java's classes gave for the cases of `compat/connect-transforms/cases.txt`.

use std::collections::{BTreeMap, BTreeSet};

use connect_api::{
    Data, Health, Loss, Origin, Outcome, Plugin, PluginKind, Properties, Record, Result, TimestampType,
    TopicPartition,
};
use serde_json::Value as Json;

use super::catalog;
use super::notation::{Schemas, items, show, text};

/// Parts of Java's messages that we word otherwise, because they name Java's internals, show a record, or give no advice.
const WORDED_OTHERWISE: &[&str] = &[
    "NullPointerException",
    "java.lang.IllegalArgumentException",
    "Invalid regex",
    "value is invalid",
    "Unable to validate config",
    "Unexpected field name",
    "Invalid value [a:b:c] for configuration renames",
    "InsertionSpec",
    "Timestamp missing",
    "Unexpected update message",
    "String) to number",
];

/// Where Java loses a value or refuses a long number: a part of the class, the records, and a part of our result.
const CORRECTED: &[(&str, &[usize], &str)] = &[
    ("Cast", &[34], "Decimal { unscaled: 15, scale: 1 }) as -"),
    ("Cast", &[42], "1970-01-01"),
    ("Cast", &[46], "1969-12-31T23:59:59.995Z"),
    ("Flatten", &[1], "(Null, [], Decimal"),
    ("Flatten", &[1, 12], "), Null, Null, Int16(300))"),
    ("ReplaceField", &[8], "Two fields would get the name"),
    ("EventRouter", &[5], "[Float64(1.0), Float64(1.5)]"),
    ("EventRouter", &[5], "Ok(\"null\")"),
    ("EventRouter", &[12], "} more"),
];

/// These lose data, so they apply only if they are set.
const JAVAS_DEFAULTS: [(&str, &str); 3] = [
    ("replace.null.with.default", "true"),
    ("delete.handling.mode", "drop"),
    ("table.op.invalid.behavior", "warn"),
];

#[derive(Default)]
pub struct Fixture {
    schemas: Schemas,
    pub sets: BTreeMap<String, Vec<(Record, Option<Origin>)>>,
    definitions: Vec<Json>,
    pub cases: Vec<Json>,
}

impl Fixture {
    pub fn read() -> Fixture {
        let mut fixture = Fixture::default();
        for line in include_str!("../../testdata/transforms.jsonl").lines() {
            let line: Json = serde_json::from_str(line).unwrap();
            if line["schema"].is_string() {
                fixture.schemas.add(&line);
            } else if let Some(set) = line["set"].as_str() {
                let record = fixture.schemas.changed(Record::new("".into(), Data::NULL), &line["record"]);
                let partition =
                    TopicPartition { topic: record.topic.clone(), partition: record.partition.unwrap_or(0) };
                let origin = |offset| Origin { partition, offset, timestamp_type: TimestampType::CreateTime };
                fixture
                    .sets
                    .entry(set.into())
                    .or_default()
                    .push((record, line["record"]["offset"].as_i64().map(origin)));
            } else if line["keys"].is_array() {
                fixture.definitions.push(line);
            } else {
                fixture.cases.push(line);
            }
        }
        fixture
    }

    fn expected(&self, input: &Record, result: &Json) -> Result<String, String> {
        match result {
            Json::String(failure) => Err(failure.clone()),
            Json::Object(_) => Ok(show(&self.schemas.changed(input.clone(), result))),
            other => Ok(other.to_string()),
        }
    }
}

pub fn config_of(case: &Json) -> Properties {
    case["config"]
        .as_object()
        .unwrap()
        .iter()
        .map(|(key, value)| (key.clone(), text(value).to_owned()))
        .collect()
}

type Run = Box<dyn FnMut(Record, Option<&Origin>) -> Result<String>>;

/// Starts it with the settings that give Java's results.
pub fn start(plugin: &Plugin, config: &Properties) -> Result<Run> {
    if plugin.kind() == PluginKind::Predicate {
        let mut predicate = plugin.new_predicate(config)?;
        return Ok(Box::new(move |record, _| Ok(predicate.test(&record)?.to_string())));
    }
    let mut config = config.clone();
    for (key, value) in JAVAS_DEFAULTS
        .iter()
        .filter(|(key, _)| plugin.config_def().get(key).is_some_and(|key| key.default.is_none()))
    {
        config.entry((*key).into()).or_insert((*value).into());
    }
    let mut transform = plugin.new_transform(&config)?;
    let health = Health::default();
    health.accept_losses(Loss::ALL.iter().map(|(loss, ..)| *loss).collect());
    transform.set_health(health);
    Ok(Box::new(move |mut record, origin| {
        Ok(if transform.apply(&mut record, origin)? == Outcome::Keep { show(&record) } else { "null".into() })
    }))
}

fn agree(ours: &Result<String>, java: &Result<String, String>) -> bool {
    match (ours, java) {
        (Ok(ours), Ok(java)) => ours == java,
        (Err(ours), Err(java)) => {
            WORDED_OTHERWISE.iter().any(|part| java.contains(part))
                || java.split_once(": ").unwrap_or_default().1 == ours.message()
        }
        _ => false,
    }
}

#[test]
fn every_record_is_the_one_that_java_gives() {
    let (fixture, plugins, mut differences) = (Fixture::read(), catalog(), Vec::new());
    for case in &fixture.cases {
        let mut compare = |place: &str, ours: Result<String>, java: Result<String, String>| {
            if !agree(&ours, &java) {
                differences.push(format!(
                    "{} {}, {place}:\n ours {ours:?}\n java {java:?}",
                    case["class"], case["config"]
                ));
            }
        };
        let started = start(plugins.find_any(text(&case["class"])).unwrap(), &config_of(case));
        let refusal = case["refused"].as_str().map_or(Ok(String::new()), |failure| Err(failure.to_owned()));
        compare("config", started.as_ref().map(|_| String::new()).map_err(Clone::clone), refusal);
        let Ok(mut run) = started else { continue };
        for (index, ((input, origin), result)) in
            fixture.sets[text(&case["on"])].iter().zip(items(&case["results"])).enumerate()
        {
            let ours = run(input.clone(), origin.as_ref());
            let is_corrected = CORRECTED.iter().any(|(class, records, part)| {
                text(&case["class"]).contains(class)
                    && records.contains(&index)
                    && format!("{ours:?}").contains(part)
            });
            // Java fails at a tombstone or a missing key, although it has nothing to mask or to move.
            let has_nothing_to_do =
                ["MaskField", "HeaderFrom"].iter().any(|class| text(&case["class"]).contains(class))
                    && fixture.expected(input, result).is_err_and(|failure| failure.ends_with("found: null"));
            if has_nothing_to_do {
                compare(&format!("record {index}"), ours, Ok(show(input)));
                continue;
            }
            if !is_corrected {
                compare(&format!("record {index}"), ours, fixture.expected(input, result));
            }
        }
    }
    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
}

#[test]
fn every_class_has_cases_and_the_keys_of_java() {
    let (fixture, plugins) = (Fixture::read(), catalog());
    let classes: BTreeSet<&str> =
        fixture.definitions.iter().map(|definition| text(&definition["class"])).collect();
    let compared = plugins.iter().filter(|plugin| plugin.version != connect_api::BARNABAS_VERSION);
    assert_eq!(classes, compared.map(|plugin| &*plugin.class).collect());
    for definition in &fixture.definitions {
        let ours = plugins.find_any(text(&definition["class"])).unwrap().config_def();
        for java in items(&definition["keys"]) {
            let Some(key) = ours.get(text(&java[0])) else {
                let unknown = ours.unknown(&connect_api::testing::properties(&[(text(&java[0]), "")]));
                assert!(unknown.iter().all(|key| key.reason.is_some()), "{java}");
                continue;
            };
            let kind = format!("{:?}", key.kind).to_uppercase();
            let unset = JAVAS_DEFAULTS.iter().find(|(name, _)| *name == key.name).map(|(_, value)| *value);
            let default = key.default.as_deref().or(unset);
            assert_eq!(
                &serde_json::json!([key.name, kind, key.importance_name(), default, key.required]),
                java
            );
        }
    }
}
