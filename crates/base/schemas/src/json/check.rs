//! Checks a value against a JSON Schema.
//!
//! The library `jsonschema` judges the assertions of each subschema, except patterns. The walk through subschemas is ours, because
//! references can make it endless or exponential, and the library has no limit for that.

use std::collections::BTreeSet;

use jsonschema::{Draft, Validator};
use serde_json::{Map, Value};

use super::{Assertions, Id, Json, Node, ROOT};
use crate::{excerpt, is_cancelled, json_size};

const STEPS_MAX: usize = 10_000_000;
const DEPTH_MAX: usize = 400;
/// A step of the walk takes about as long as so many steps of a pattern.
pub(super) const PATTERN_STEPS_PER_STEP: usize = 8;

impl Assertions {
    fn compile(&self) -> Result<Box<Validator>, String> {
        let options = jsonschema::options().offline().with_draft(Draft::Draft7);
        let built = options.should_validate_formats(self.checks_format).build(&self.keywords);
        built
            .map(Box::new)
            .map_err(|error| format!("{} is invalid: {}", excerpt(&self.keywords), excerpt(error)))
    }

    fn validator(&self) -> Result<&Validator, &str> {
        self.compiled.get_or_init(|| self.compile()).as_deref().map_err(String::as_str)
    }
}

impl Json {
    pub fn validate(&self) -> Result<(), String> {
        let mut seen = BTreeSet::new();
        for Node { assertions, .. } in &self.nodes[..self.first_imported] {
            if is_cancelled() {
                return Err("the check was cancelled".to_owned());
            }
            // The validators are not kept: a registry checks no values, and each takes kilobytes.
            if !assertions.keywords.is_null() && seen.insert(assertions.keywords.to_string()) {
                assertions.compile()?;
            }
        }
        self.patterns.validate()
    }

    pub fn check(&self, value: &Value) -> Result<(), String> {
        let mut walk = Walk { json: self, steps: 0, depth: 0, trials: 0, invalid_pattern: None };
        let result = walk.schema(ROOT, value);
        if let Some(reason) = walk.invalid_pattern {
            return Err(reason);
        }
        if walk.steps > STEPS_MAX {
            return Err(
                "the check against the schema takes too many steps, or its references form a loop".to_owned()
            );
        }
        result.map(drop).map_err(|mut failure| {
            failure.path.reverse();
            format!("at /{}: {}", failure.path.join("/"), failure.reason)
        })
    }
}

#[derive(Default)]
struct Failure {
    /// The innermost segment comes first.
    path: Vec<String>,
    reason: String,
}

fn failure(reason: impl ToString) -> Failure {
    Failure { path: Vec::new(), reason: excerpt(reason) }
}

/// The positions of the members or items that a schema has looked at, for the keywords `unevaluated...`.
type Evaluated = BTreeSet<usize>;

struct Walk<'a> {
    json: &'a Json,
    steps: usize,
    depth: usize,
    /// Inside a trial, the reason of a failure is not needed.
    trials: usize,
    invalid_pattern: Option<String>,
}

impl Walk<'_> {
    fn spend(&mut self, steps: usize) -> Result<(), Failure> {
        let must_end = self.depth > DEPTH_MAX || is_cancelled();
        self.steps = self.steps.saturating_add(if must_end { usize::MAX } else { steps });
        if self.steps > STEPS_MAX { Err(Failure::default()) } else { Ok(()) }
    }

    fn schema(&mut self, id: Id, value: &Value) -> Result<Evaluated, Failure> {
        self.spend(1)?;
        self.depth += 1;
        let result = self.node(&self.json.nodes[id], value);
        self.depth -= 1;
        result
    }

    fn trial(&mut self, id: Id, value: &Value) -> Option<Evaluated> {
        self.trials += 1;
        let result = self.schema(id, value);
        self.trials -= 1;
        result.ok()
    }

    fn child(&mut self, id: Id, value: &Value, segment: impl ToString) -> Result<(), Failure> {
        self.schema(id, value).map(drop).map_err(|mut failure| {
            failure.path.extend((self.trials == 0).then(|| excerpt(segment)));
            failure
        })
    }

    fn node(&mut self, node: &Node, value: &Value) -> Result<Evaluated, Failure> {
        if node.is_never {
            return Err(failure("the schema allows nothing here"));
        }
        self.assertions(node, value)?;
        let mut evaluated = Evaluated::new();
        self.combinations(node, value, &mut evaluated)?;
        match value {
            Value::Object(members) => {
                self.dependencies(node, value, members, &mut evaluated)?;
                self.members(node, members, &mut evaluated)?;
            }
            Value::Array(items) => self.items(node, items, &mut evaluated)?,
            _ => {}
        }
        self.spend(evaluated.len() / 4)?;
        Ok(evaluated)
    }

    fn assertions(&mut self, node: &Node, value: &Value) -> Result<(), Failure> {
        let size = value.as_str().map_or(0, str::len) + value.as_array().map_or(0, Vec::len);
        self.spend((size + node.assertions.weight) / 16)?;
        if value.is_array() && node.keyword("uniqueItems").is_some() {
            self.spend(json_size::weight(value) / 4)?;
        }
        if !node.assertions.keywords.is_null() {
            let validator = node.assertions.validator().map_err(failure)?;
            if self.trials == 0 {
                validator.validate(value).map_err(failure)?;
            } else if !validator.is_valid(value) {
                return Err(Failure::default());
            }
        }
        if let (Some(pattern), Some(text)) = (node.pattern, value.as_str())
            && !self.finds(pattern, text)?
        {
            if self.trials > 0 {
                return Err(Failure::default());
            }
            return Err(failure(format_args!(
                "{} does not match {}",
                excerpt(value),
                self.json.patterns.text(pattern)
            )));
        }
        Ok(())
    }

    /// A pattern without a result ends the whole check. As a mere mismatch, it would let a value pass `not`.
    fn finds(&mut self, pattern: usize, text: &str) -> Result<bool, Failure> {
        self.spend(1)?;
        let allowed = (STEPS_MAX - self.steps) * PATTERN_STEPS_PER_STEP;
        let mut left = allowed;
        let found = self.json.patterns.finds(pattern, text, &mut left);
        self.spend((allowed - left) / PATTERN_STEPS_PER_STEP)?;
        found.map_err(|error| {
            self.steps = usize::MAX;
            if error != patterns::Error::TooManySteps {
                self.invalid_pattern = Some(self.json.patterns.describe(pattern, &error));
            }
            Failure::default()
        })
    }

    fn combinations(&mut self, node: &Node, value: &Value, evaluated: &mut Evaluated) -> Result<(), Failure> {
        let consequence = node.condition.and_then(|condition| match self.trial(condition, value) {
            Some(more) => {
                evaluated.extend(more);
                node.then
            }
            None => node.otherwise,
        });
        for id in node.reference.iter().chain(&node.all_of).chain(&consequence) {
            evaluated.extend(self.schema(*id, value)?);
        }
        for (branches, keyword, most) in [(&node.any_of, "anyOf", usize::MAX), (&node.one_of, "oneOf", 1)] {
            let fitting = branches
                .iter()
                .filter_map(|id| self.trial(*id, value))
                .map(|more| evaluated.extend(more))
                .count();
            if !branches.is_empty() && !(1..=most).contains(&fitting) {
                return Err(failure(format_args!("the value fits {fitting} of the schemas of {keyword}")));
            }
        }
        match node.not.and_then(|id| self.trial(id, value)) {
            Some(_) => Err(failure("the value fits the schema of \"not\"")),
            None => Ok(()),
        }
    }

    fn dependencies(
        &mut self,
        node: &Node,
        value: &Value,
        members: &Map<String, Value>,
        evaluated: &mut Evaluated,
    ) -> Result<(), Failure> {
        self.spend(members.len())?;
        for name in members.keys() {
            let needed = node.dependent_required.get(name).map_or(&[][..], Vec::as_slice);
            self.spend(needed.len())?;
            if let Some(missing) = needed.iter().find(|needed| !members.contains_key(*needed)) {
                return Err(failure(format_args!(
                    "the property \"{name}\" needs the property \"{missing}\""
                )));
            }
            if let Some(id) = node.dependent_schemas.get(name) {
                evaluated.extend(self.schema(*id, value)?);
            }
        }
        Ok(())
    }

    fn members(
        &mut self,
        node: &Node,
        members: &Map<String, Value>,
        evaluated: &mut Evaluated,
    ) -> Result<(), Failure> {
        for (position, (name, member)) in members.iter().enumerate() {
            if let Some(id) = node.property_names {
                self.child(id, &name.as_str().into(), name)?;
            }
            self.spend(name.len() / 64)?;
            let mut schemas = Vec::from_iter(node.properties.get(name).copied());
            for (pattern, id) in &node.pattern_properties {
                if self.finds(*pattern, name)? {
                    schemas.push(*id);
                }
            }
            if schemas.is_empty() {
                let unevaluated = node.unevaluated_properties.filter(|_| !evaluated.contains(&position));
                schemas.extend(node.additional_properties.or(unevaluated));
            }
            for id in schemas {
                self.child(id, member, name)?;
                evaluated.insert(position);
            }
        }
        Ok(())
    }

    fn items(&mut self, node: &Node, items: &[Value], evaluated: &mut Evaluated) -> Result<(), Failure> {
        self.spend(items.len())?;
        if let Some(id) = node.contains {
            let fitting = (0..items.len()).filter(|position| self.trial(id, &items[*position]).is_some());
            let count = fitting.map(|position| evaluated.insert(position)).count() as u64;
            let limit = |name, default| node.keyword(name).and_then(Value::as_u64).unwrap_or(default);
            if !(limit("minContains", 1)..=limit("maxContains", u64::MAX)).contains(&count) {
                return Err(failure(format_args!("{count} items fit the schema of \"contains\"")));
            }
        }
        for (position, item) in items.iter().enumerate() {
            let unevaluated = node.unevaluated_items.filter(|_| !evaluated.contains(&position));
            if let Some(id) = node.prefix_items.get(position).copied().or(node.items).or(unevaluated) {
                self.child(id, item, position)?;
                evaluated.insert(position);
            }
        }
        Ok(())
    }
}
