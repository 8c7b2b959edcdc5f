//! Checks a new schema against the versions of its subject. The messages have the shape of Confluent's.

use std::collections::BTreeSet;

use gateway::ApiError;
use serde_json::json;

use super::errors::{invalid_schema, version_not_found};
use super::matching::Candidate;
use super::reading::version_number;
use super::{Answer, Call, parsing, reply};
use crate::config::Config;
use crate::content::Content;
use crate::record::Version;
use crate::subject;

/// The property of the metadata that lists the names which no field may have.
const RESERVED: &str = "confluent:reserved";

impl Call<'_> {
    /// Refuses a schema that is invalid, or that the subject's level does not allow. `force` skips the comparison.
    pub fn check_new(self, subject: &str, candidate: &Candidate, config: &Config) -> Result<(), ApiError> {
        let context = subject::context(subject);
        for reference in &candidate.content.references {
            if parsing::target(self.state, context, reference)?.is_deleted {
                return Err(invalid_schema(format_args!(
                    "the reference '{}' names a deleted version",
                    reference.name
                )));
            }
        }
        let earlier =
            if self.request.flag("force") { Vec::new() } else { self.state.live(subject).collect() };
        match self.objections(candidate, earlier, config)?.join(", ") {
            none if none.is_empty() => Ok(()),
            all => Err(ApiError::new(
                40901,
                format!(
                    "Schema being registered is incompatible with an earlier schema for subject \"{subject}\", details: [{all}]"
                ),
            )),
        }
    }

    pub fn test(self, name: &str, number: Option<&str>) -> Answer {
        let (subject, proposal) = (self.aliased(name), self.request.json()?);
        let mut live = self.state.live(&subject);
        let earlier: Vec<&Version> = match number.map(version_number).transpose()? {
            None => live.collect(),
            Some(None) => live.next_back().into_iter().collect(),
            Some(Some(number)) => {
                vec![live.find(|each| each.number == number).ok_or_else(|| version_not_found(number))?]
            }
        };
        let config = self.state.config(&subject);
        let found = self
            .next_candidate(&subject, proposal, &config)
            .and_then(|candidate| self.objections(&candidate, earlier, &config));
        match (found, self.request.flag("verbose")) {
            (Ok(messages), true) => {
                reply(json!({"is_compatible": messages.is_empty(), "messages": messages}))
            }
            (Ok(messages), false) => reply(json!({"is_compatible": messages.is_empty()})),
            (Err(error), true) => reply(json!({"is_compatible": false, "messages": [error.message]})),
            (Err(error), false) => Err(error),
        }
    }

    fn objections(
        self,
        candidate: &Candidate,
        mut earlier: Vec<&Version>,
        config: &Config,
    ) -> Result<Vec<String>, ApiError> {
        if config.validate_new_schemas != Some(false) {
            candidate.parsed.validate().map_err(invalid_schema)?;
        }
        if let Some(group) = &config.compatibility_group {
            earlier.retain(|version| version.content.property(group) == candidate.content.property(group));
        }
        let (level, checks_fields) = (config.level(), config.validate_fields == Some(true));
        let mut messages =
            if checks_fields { reserved_fields(candidate, earlier.last().copied()) } else { Vec::new() };
        for version in earlier.iter().rev().take(level.reach()) {
            let old = parsing::parse(self.state, subject::context(&version.subject), &version.content)
                .map_err(|error| {
                    let advice =
                        "so no schema can be compared with it. Delete it, or set the compatibility to NONE";
                    invalid_schema(format_args!(
                        "version {} cannot be parsed, {advice}. {error}",
                        version.number
                    ))
                })?;
            if let Err(refusal) = level.check(config.policy(), &candidate.parsed, &[&old]) {
                messages.extend(refusal.differences.iter().map(|each| message(each.kind, &each.description)));
                messages.push(format!("{{oldSchemaVersion: {}}}", version.number));
                messages.push(format!("{{oldSchema: '{}'}}", version.content.schema));
                break;
            }
        }
        if !messages.is_empty() {
            messages
                .push(format!("{{validateFields: '{checks_fields}', compatibility: '{}'}}", level.name()));
        }
        Ok(messages)
    }
}

fn message(kind: &str, description: &str) -> String {
    format!("{{errorType:'{kind}', description:'{description}'}}")
}

fn reserved(content: &Content) -> BTreeSet<&str> {
    content
        .property(RESERVED)
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .collect()
}

fn reserved_fields(candidate: &Candidate, latest: Option<&Version>) -> Vec<String> {
    let (now, before) =
        (reserved(&candidate.content), latest.map(|version| reserved(&version.content)).unwrap_or_default());
    let used = candidate.parsed.field_names().into_iter().filter(|name| now.contains(name));
    let used = used.map(|name| {
        message("FIELD_CONFLICTS_WITH_RESERVED_FIELD", &format!("The field '{name}' has a reserved name"))
    });
    let freed = before.difference(&now).map(|name| {
        message("RESERVED_FIELD_REMOVED", &format!("The name '{name}' is no longer in {RESERVED}"))
    });
    used.chain(freed).collect()
}
