//! The operator's topic policy, which restricts topic names, partition and replica counts, and config values. It is
//! defined by the controller's `barnabas.policy.topic.*` settings, which replace Kafka's
//! `create.topic.policy.class.name` and `alter.config.policy.class.name`. Error messages name the topic, the offending
//! value and the violated rule.

use super::definition::{Definition, Kind};
use super::error::ConfigError;
use super::registry::{Scope, lookup};
use super::static_config::StaticConfig;
use super::value::Value;

const NAMES: &str = "barnabas.policy.topic.names";
const PARTITIONS_MIN: &str = "barnabas.policy.topic.partitions.min";
const PARTITIONS_MAX: &str = "barnabas.policy.topic.partitions.max";
const REPLICAS_MIN: &str = "barnabas.policy.topic.replicas.min";
const REPLICAS_MAX: &str = "barnabas.policy.topic.replicas.max";
const CONFIGS: &str = "barnabas.policy.topic.configs";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicPolicy {
    /// Patterns for the allowed topic names, in which `*` matches any characters. If the list is empty, all names are
    /// allowed.
    names: Vec<String>,
    partitions: Bounds,
    replicas: Bounds,
    configs: Vec<ConfigRule>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Bounds {
    min: i64,
    max: i64,
}

/// A rule that restricts the values of one topic config: either a range `name=FIRST..LAST`, in which one bound may be
/// omitted, or a list `name=ONE|ANOTHER`.
#[derive(Clone, Debug, PartialEq)]
struct ConfigRule {
    config: &'static Definition,
    allowed: Allowed,
    /// The rule as written in the configuration file.
    text: String,
}

#[derive(Clone, Debug, PartialEq)]
enum Allowed {
    Between(f64, f64),
    OneOf(Vec<String>),
}

impl TopicPolicy {
    pub(super) fn of(config: &StaticConfig) -> Result<TopicPolicy, ConfigError> {
        let bounds = |min: &str, max: &str| {
            let bounds = Bounds { min: config.i64(min), max: config.i64(max) };
            let message = format!("{max} must be at least {min}");
            if bounds.min <= bounds.max { Ok(bounds) } else { Err(ConfigError::about(max, message)) }
        };
        Ok(TopicPolicy {
            names: config.list(NAMES).to_vec(),
            partitions: bounds(PARTITIONS_MIN, PARTITIONS_MAX)?,
            replicas: bounds(REPLICAS_MIN, REPLICAS_MAX)?,
            configs: config.list(CONFIGS).iter().map(|rule| parse_rule(rule)).collect::<Result<_, _>>()?,
        })
    }

    pub fn check_name(&self, topic: &str) -> Result<(), String> {
        if self.names.is_empty() || self.names.iter().any(|pattern| is_match(pattern, topic)) {
            return Ok(());
        }
        Err(format!("Topic name '{topic}' is not allowed: {NAMES} is {}", self.names.join(",")))
    }

    pub fn check_partitions(&self, topic: &str, partitions: usize) -> Result<(), String> {
        self.partitions.check(topic, partitions, "partition", [PARTITIONS_MIN, PARTITIONS_MAX])
    }

    pub fn check_replicas(&self, topic: &str, replicas: usize) -> Result<(), String> {
        self.replicas.check(topic, replicas, "replica", [REPLICAS_MIN, REPLICAS_MAX])
    }

    /// The topic configs that have a rule.
    pub fn ruled_configs(&self) -> impl Iterator<Item = &'static str> {
        self.configs.iter().map(|rule| rule.config.name)
    }

    /// Checks `text`, the effective value of the config `name`, against the policy. A malformed value passes this
    /// check, because config validation rejects it elsewhere.
    pub fn check_config(&self, topic: &str, name: &str, text: &str) -> Result<(), String> {
        for rule in self.configs.iter().filter(|rule| rule.config.name == name) {
            let Ok(value) = rule.config.parse(text) else { continue };
            if !rule.allowed.includes(rule.config, &value) {
                let value = value.text();
                return Err(format!(
                    "Topic '{topic}' may not have {name}={value}: {CONFIGS} has {}",
                    rule.text
                ));
            }
        }
        Ok(())
    }
}

impl Bounds {
    fn check(self, topic: &str, count: usize, of: &str, [min, max]: [&str; 2]) -> Result<(), String> {
        let number = i64::try_from(count).unwrap_or(i64::MAX);
        let (rule, bound) = if number < self.min { (min, self.min) } else { (max, self.max) };
        if (self.min..=self.max).contains(&number) {
            return Ok(());
        }
        let plural = if count == 1 { "" } else { "s" };
        Err(format!("Topic '{topic}' may not have {count} {of}{plural}: {rule} is {bound}"))
    }
}

impl Allowed {
    fn includes(&self, config: &Definition, value: &Value) -> bool {
        match self {
            Allowed::Between(first, last) => {
                magnitude(config, value).is_some_and(|number| (*first..=*last).contains(&number))
            }
            Allowed::OneOf(all) => match value {
                Value::List(items) => items.iter().all(|item| all.contains(item)),
                value => all.contains(&value.text()),
            },
        }
    }
}

/// The value as a number. A retention of -1 means no limit, so it is larger than any other value.
fn magnitude(config: &Definition, value: &Value) -> Option<f64> {
    match value {
        Value::Double(number) => Some(*number),
        value => value.as_i64().map(|number| match number {
            -1 if config.name.starts_with("retention.") => f64::INFINITY,
            number => number as f64,
        }),
    }
}

fn parse_rule(text: &str) -> Result<ConfigRule, ConfigError> {
    let refuse = |why: &str| ConfigError::invalid(CONFIGS, text, why);
    let expected_form = "expected name=FIRST..LAST (one bound may be missing) or name=ONE|ANOTHER";
    let (name, allowed) = text.split_once('=').ok_or_else(|| refuse(expected_form))?;
    let (name, allowed) = (name.trim(), allowed.trim());
    let config =
        lookup(Scope::Topic, name).ok_or_else(|| refuse(&format!("{name} is not a topic config")))?;
    let parse = |text: &str| config.parse(text).map_err(|error| refuse(&error.message));
    let allowed = match allowed.split_once("..") {
        Some(("", "")) => return Err(refuse(expected_form)),
        Some(_) if !matches!(config.kind, Kind::Int | Kind::Short | Kind::Long | Kind::Double) => {
            return Err(refuse(&format!(
                "{name} is not a number, so its rule must have the form name=ONE|ANOTHER"
            )));
        }
        Some((first, last)) => {
            let bound = |text: &str, open: f64| match text.trim() {
                "" => Ok(open),
                text => Ok(magnitude(config, &parse(text)?).unwrap_or(open)),
            };
            // Unlimited retention (-1) counts as infinity, so `..LAST` excludes it and `FIRST..` includes it.
            let last = if last.trim().is_empty() { f64::INFINITY } else { bound(last, f64::INFINITY)? };
            let first = bound(first, f64::NEG_INFINITY)?;
            if first > last {
                return Err(refuse("the first value is greater than the last"));
            }
            Allowed::Between(first, last)
        }
        None => {
            let values = allowed.split('|').map(|one| parse(one).map(|value| value.text()));
            Allowed::OneOf(values.collect::<Result<_, _>>()?)
        }
    };
    Ok(ConfigRule { config, allowed, text: text.to_owned() })
}

/// Whether the name matches the pattern, in which `*` stands for any number of characters. The number of steps is at
/// most the product of both lengths.
pub fn is_match(pattern: &str, name: &str) -> bool {
    let Some((beginning, rest)) = pattern.split_once('*') else { return pattern == name };
    let Some(mut name) = name.strip_prefix(beginning) else { return false };
    let mut literals = rest.split('*').peekable();
    while let Some(literal) = literals.next() {
        if literals.peek().is_none() {
            return name.ends_with(literal);
        }
        // Match the literal at its first occurrence, which leaves as much of the name as possible for the remaining
        // literals.
        let Some(at) = name.find(literal) else { return false };
        name = name.get(at + literal.len()..).unwrap_or_default();
    }
    true
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use platform::Random;

    use super::*;

    fn config(rules: &[(&str, &str)]) -> Result<StaticConfig, ConfigError> {
        let base = [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.quorum.voters", "1@localhost:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
        ];
        let given = base.iter().chain(rules).map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        StaticConfig::parse(&given.collect::<BTreeMap<_, _>>())
    }

    #[test]
    fn names_and_numbers_must_follow_the_rules() {
        let rules =
            [(NAMES, "orders.*,*-log"), (PARTITIONS_MAX, "50"), (REPLICAS_MIN, "2"), (REPLICAS_MAX, "3")];
        let policy = config(&rules).unwrap().topic_policy;
        assert_eq!(policy.check_name("orders.eu"), Ok(()));
        assert_eq!(
            policy.check_name("invoices"),
            Err("Topic name 'invoices' is not allowed: barnabas.policy.topic.names is orders.*,*-log"
                .to_owned())
        );
        assert_eq!(policy.check_partitions("a", 50), Ok(()));
        assert_eq!(
            policy.check_partitions("a", 51),
            Err("Topic 'a' may not have 51 partitions: barnabas.policy.topic.partitions.max is 50".to_owned())
        );
        assert_eq!(
            policy.check_replicas("a", 1),
            Err("Topic 'a' may not have 1 replica: barnabas.policy.topic.replicas.min is 2".to_owned())
        );
        let no_rules = config(&[]).unwrap().topic_policy;
        assert_eq!(no_rules.check_name("invoices"), Ok(()));
        assert_eq!(no_rules.check_partitions("a", 100_000), Ok(()));
    }

    #[test]
    fn config_values_must_follow_their_rules() {
        for (rule, value, allowed) in [
            ("retention.ms=..604800000", "604800000", true),
            ("retention.ms=..604800000", "604800001", false),
            // -1 means no limit, so it is larger than any other value.
            ("retention.ms=..604800000", "-1", false),
            ("retention.ms=3600000..", "-1", true),
            ("retention.ms=3600000..", "3599999", false),
            ("retention.ms=3600000..-1", "-1", true),
            ("min.insync.replicas=2..3", "1", false),
            ("min.insync.replicas=2..3", "3", true),
            ("min.cleanable.dirty.ratio=0.1..0.5", "0.6", false),
            ("cleanup.policy=delete", "delete", true),
            ("cleanup.policy=delete", "compact,delete", false),
            ("cleanup.policy=delete|compact", "compact,delete", true),
            ("compression.type=producer|zstd", "zstd", true),
            ("compression.type=producer|zstd", "gzip", false),
            ("unclean.leader.election.enable=false", "TRUE", false),
        ] {
            let policy = config(&[(CONFIGS, rule)]).unwrap().topic_policy;
            let name = policy.ruled_configs().next().unwrap();
            let result = policy.check_config("t", name, value);
            assert_eq!(result.is_ok(), allowed, "{rule} {value}: {result:?}");
            if let Err(message) = result {
                assert!(message.contains(rule) && message.contains(name), "{message}");
            }
        }
    }

    #[test]
    fn the_error_for_an_invalid_rule_names_its_setting() {
        for (name, value, message) in [
            (PARTITIONS_MIN, "0", "at least 1"),
            (REPLICAS_MAX, "0", "at least 1"),
            (CONFIGS, "retention.ms", "expected name=FIRST..LAST"),
            (CONFIGS, "retention.ms=..", "expected name=FIRST..LAST"),
            (CONFIGS, "retention=1..2", "retention is not a topic config"),
            (CONFIGS, "retention.ms=a..b", "Not a number of type LONG"),
            (CONFIGS, "retention.ms=9..2", "greater than the last"),
            (CONFIGS, "cleanup.policy=a..b", "cleanup.policy is not a number"),
            (CONFIGS, "cleanup.policy=keep", "String must be one of"),
        ] {
            let error = config(&[(name, value)]).unwrap_err();
            assert!(error.message.contains(message) && error.message.contains(name), "{error}");
        }
        let error = config(&[(PARTITIONS_MIN, "9"), (PARTITIONS_MAX, "8")]).unwrap_err();
        assert_eq!(error.name.as_deref(), Some(PARTITIONS_MAX));
    }

    /// A simple implementation of `is_match`, which tries every position for each star.
    fn matches_simply(pattern: &[u8], name: &[u8]) -> bool {
        match pattern.split_first() {
            None => name.is_empty(),
            Some((b'*', rest)) => (0..=name.len()).any(|at| matches_simply(rest, &name[at..])),
            Some((first, rest)) => {
                name.split_first().is_some_and(|(one, left)| one == first && matches_simply(rest, left))
            }
        }
    }

    #[test]
    fn patterns_match_like_a_simple_implementation() {
        let mut random = Random::new(7);
        let mut text = |letters: &[u8], longest: u64| -> String {
            let length = random.below(longest);
            (0..length).map(|_| char::from(letters[random.below(letters.len() as u64) as usize])).collect()
        };
        let mut matched = 0;
        for _ in 0..20_000 {
            let (pattern, name) = (text(b"ab*", 7), text(b"ab", 8));
            let expected = matches_simply(pattern.as_bytes(), name.as_bytes());
            assert_eq!(is_match(&pattern, &name), expected, "{pattern} {name}");
            matched += usize::from(expected);
        }
        assert!(matched > 2000, "{matched}");
    }
}
