//! The transforms that decide where a record goes: `RegexRouter`, `TimestampRouter` and `Filter`.

use std::sync::Arc;

use connect_api::{
    Config, ConfigDef, ConfigError, Error, Key, Origin, Outcome, Record, Regex, Result, Transform,
};

use crate::Made;
use crate::dates::DateFormat;
use crate::shape;

/// Each router of a chain can multiply the length of a name.
const COPIED_BYTES_MAX: usize = 1 << 20;

pub fn regex_keys() -> ConfigDef {
    ConfigDef::new()
        .key(
            Key::string("regex")
                .high()
                .validator(Regex::validator)
                .doc("A regular expression that must match the whole topic."),
        )
        .key(Key::string("replacement").high().doc("The new topic. `$1` and `${name}` stand for groups."))
}

/// Renames the topics that match a regular expression.
pub struct Router {
    regex: Regex,
    replacement: String,
    /// The last topic and its new name. Records come in runs of one topic.
    last: Option<(Arc<str>, Arc<str>)>,
}

impl Router {
    pub fn new(regex: &str, replacement: &str) -> Result<Router> {
        Ok(Router { regex: Regex::new(regex)?, replacement: replacement.to_owned(), last: None })
    }

    pub fn matches(&self, topic: &str) -> Result<bool> {
        self.regex.matches(topic)
    }

    pub fn route(&mut self, topic: &str) -> Result<Arc<str>> {
        if let Some((_, routed)) = self.last.as_ref().filter(|(last, _)| &**last == topic) {
            return Ok(routed.clone());
        }
        let copied_bytes = topic.len().saturating_mul(self.replacement.matches('$').count());
        let routed: Arc<str> = match self.regex.matches(topic)? {
            true if copied_bytes > COPIED_BYTES_MAX => {
                return Err(Error::data("The replacement could make a topic's name longer than 1 MiB"));
            }
            true => self
                .regex
                .replace_first(topic, &self.replacement)
                .map_err(|error| error.context("Invalid replacement"))?
                .into(),
            false => topic.into(),
        };
        self.last = Some((topic.into(), routed.clone()));
        Ok(routed)
    }
}

pub fn make_regex(config: &Config) -> Made {
    let mut router = Router::new(config.string("regex"), config.string("replacement"))?;
    shape::transform(move |record, _| router.route(&record.topic).map(|topic| record.topic = topic))
}

/// Makes it a rule that the key is a date pattern.
pub fn date_pattern(key: Key) -> Key {
    key.validator(|name, value| {
        let pattern = value.and_then(|value| value.as_str()).unwrap_or_default();
        DateFormat::new(pattern).map(drop).map_err(|why| ConfigError::invalid(name, pattern, why))
    })
}

pub fn timestamp_keys() -> ConfigDef {
    let topic = Key::string("topic.format").default("${topic}-${timestamp}").high();
    let timestamp = date_pattern(Key::string("timestamp.format").default("yyyyMMdd").high());
    ConfigDef::new()
        .key(topic.doc("The new topic."))
        .key(timestamp.doc("The date pattern for `${timestamp}`."))
}

pub fn make_timestamp(config: &Config) -> Made {
    let template = config.string("topic.format").to_owned();
    let format = DateFormat::new(config.string("timestamp.format")).map_err(Error::config)?;
    shape::transform(move |record, _| {
        let missing =
            || Error::data(format_args!("Timestamp missing on record of the topic {}", record.topic));
        let time = format.format(record.timestamp.ok_or_else(missing)?);
        record.topic = template.replace("${topic}", &record.topic).replace("${timestamp}", &time).into();
        Ok(())
    })
}

struct Filter;

impl Transform for Filter {
    fn apply(&mut self, _: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
        Ok(Outcome::Drop)
    }
}

pub fn make_filter(_: &Config) -> Made {
    Ok(Box::new(Filter))
}
