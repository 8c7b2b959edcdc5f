//! The config and the mode of a subject, a context or the whole registry.

use schemas::{Level, Policy};
use serde::{Deserialize, Serialize};

use crate::content::{Metadata, RuleSet};

/// Fields are in the order of Confluent's JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias_for_deks: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub normalize: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_fields: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_new_schemas: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_rules: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_level: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_policy: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_rule_set: Option<RuleSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_rule_set: Option<RuleSet>,
}

impl Config {
    pub fn level(&self) -> Level {
        self.compatibility_level.as_deref().and_then(Level::named).unwrap_or_default()
    }

    pub fn policy(&self) -> Policy {
        if self.compatibility_policy.as_deref() == Some("LENIENT") { Policy::Lenient } else { Policy::Strict }
    }

    /// Takes what a config inherits from the one above it. The level and the aliases are not among that. Rules and
    /// metadata are, as in Confluent's registry: otherwise setting a subject's level would turn off a global rule.
    pub fn inheriting(self, above: &Config) -> Config {
        Config {
            normalize: self.normalize.or(above.normalize),
            validate_fields: self.validate_fields.or(above.validate_fields),
            validate_new_schemas: self.validate_new_schemas.or(above.validate_new_schemas),
            validate_rules: self.validate_rules.or(above.validate_rules),
            compatibility_policy: self.compatibility_policy.or_else(|| above.compatibility_policy.clone()),
            compatibility_group: self.compatibility_group.or_else(|| above.compatibility_group.clone()),
            default_metadata: self.default_metadata.or_else(|| above.default_metadata.clone()),
            override_metadata: self.override_metadata.or_else(|| above.override_metadata.clone()),
            default_rule_set: self.default_rule_set.or_else(|| above.default_rule_set.clone()),
            override_rule_set: self.override_rule_set.or_else(|| above.override_rule_set.clone()),
            ..self
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Mode {
    #[default]
    ReadWrite,
    ReadOnly,
    /// As the global mode, this overrides the modes of subjects.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    /// Schemas come with their ids, and are not checked.
    Import,
    Forward,
}
