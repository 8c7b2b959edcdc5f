//! Checks a value against a JSON Schema.
//!
//! The library `jsonschema` judges the assertions of each subschema. The walk through subschemas is ours, because
//! references can make it endless or exponential, and the library has no limit for that.

use std::collections::BTreeSet;

use jsonschema::{Draft, PatternOptions, Validator};
use serde_json::{Map, Value};

use super::{Assertions, Id, Json, Node, ROOT};
use crate::excerpt;

const STEPS_MAX: usize = 10_000_000;
const DEPTH_MAX: usize = 400;
const PATTERN_BYTES_MAX: usize = 1 << 20;
const BACKTRACKS_MAX: usize = 20_000;
const PATTERN_STEPS: usize = 20;

impl Assertions {
    fn validator(&self) -> Result<&Validator, &str> {
        let compiled = self.compiled.get_or_init(|| {
            let patterns =
                PatternOptions::fancy_regex().backtrack_limit(BACKTRACKS_MAX).size_limit(PATTERN_BYTES_MAX);
            let options =
                jsonschema::options().offline().with_draft(Draft::Draft7).with_pattern_options(patterns);
            let built = options.should_validate_formats(self.checks_format).build(&self.keywords);
            built
                .map(Box::new)
                .map_err(|error| format!("{} is invalid: {}", excerpt(&self.keywords), excerpt(error)))
        });
        compiled.as_deref().map_err(String::as_str)
    }
}

impl Json {
    pub fn validate(&self) -> Result<(), String> {
        let mut seen = BTreeSet::new();
        let all = self.nodes[..self.first_imported].iter().map(|node| &node.assertions).chain(&self.patterns);
        all.filter(|assertions| {
            !assertions.keywords.is_null() && seen.insert(assertions.keywords.to_string())
        })
        .try_for_each(|assertions| assertions.validator().map(drop).map_err(str::to_owned))
    }

    pub(super) fn matches(&self, pattern: usize, text: &str) -> bool {
        self.patterns[pattern].validator().is_ok_and(|validator| validator.is_valid(&text.into()))
    }

    pub fn check(&self, value: &Value) -> Result<(), String> {
        let mut walk = Walk { json: self, steps: 0, depth: 0, trials: 0 };
        let result = walk.schema(ROOT, value);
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
}

impl Walk<'_> {
    fn spend(&mut self, steps: usize) -> Result<(), Failure> {
        self.steps = self.steps.saturating_add(if self.depth > DEPTH_MAX { usize::MAX } else { steps });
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
        self.spend((size + node.list("enum").len() + node.list("required").len()) / 16)?;
        let pattern = node.pattern.map(|pattern| &self.json.patterns[pattern]);
        self.spend(pattern.map_or(0, |_| PATTERN_STEPS))?;
        for assertions in
            [&node.assertions].into_iter().chain(pattern).filter(|each| !each.keywords.is_null())
        {
            let validator = assertions.validator().map_err(failure)?;
            if self.trials == 0 {
                validator.validate(value).map_err(failure)?;
            } else if !validator.is_valid(value) {
                return Err(Failure::default());
            }
        }
        Ok(())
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
            self.spend(node.pattern_properties.len() * (PATTERN_STEPS + name.len() / 16))?;
            let by_pattern =
                node.pattern_properties.iter().filter(|(pattern, _)| self.json.matches(*pattern, name));
            let mut schemas: Vec<Id> = node
                .properties
                .get(name)
                .copied()
                .into_iter()
                .chain(by_pattern.map(|found| found.1))
                .collect();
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
