//! The predicates, which switch a transform on for some records.

use connect_api::{ConfigDef, KAFKA_VERSION, Key, Plugins, Predicate, Record, Regex, Result};

use crate::{Class, Make, PACKAGE};

enum Test {
    HasHeader(String),
    IsTombstone,
    TopicMatches(Regex),
}

impl Predicate for Test {
    fn test(&mut self, record: &Record) -> Result<bool> {
        match self {
            Test::HasHeader(name) => Ok(record.header(name).is_some()),
            Test::IsTombstone => Ok(record.value.value.is_null()),
            Test::TopicMatches(regex) => regex.matches(&record.topic),
        }
    }
}

fn header_keys() -> ConfigDef {
    ConfigDef::new().key(Key::string("name").non_empty().doc("The name of the header."))
}

fn topic_keys() -> ConfigDef {
    let pattern = Key::string("pattern").non_empty().validator(Regex::validator);
    ConfigDef::new().key(pattern.doc("A regular expression that must match the whole topic."))
}

const PREDICATES: [Class<Make<Test>>; 3] = [
    ("HasHeaderKey", header_keys, |config| Ok(Test::HasHeader(config.string("name").to_owned()))),
    ("RecordIsTombstone", ConfigDef::new, |_| Ok(Test::IsTombstone)),
    ("TopicNameMatches", topic_keys, |config| Regex::new(config.string("pattern")).map(Test::TopicMatches)),
];

pub fn register(plugins: &mut Plugins) {
    for (name, keys, make) in PREDICATES {
        let class = format!("{PACKAGE}.predicates.{name}");
        plugins.add_predicate(&class, KAFKA_VERSION, keys, move |config| Ok(Box::new(make(config)?)));
    }
}
