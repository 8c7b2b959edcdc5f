//! Kafka's single message transforms and predicates, and common transforms of other makers, under their Java class names.
//! Each gives the records that the Java class gives, unless that loses a value by accident.
//! `docs/connect/transforms.md` is the manual.

mod cast;
mod confluent;
mod dates;
mod debezium;
mod extract;
mod flatten;
mod headers;
mod insert;
mod mask;
mod paths;
mod predicates;
mod record_time;
mod replace;
mod reshape;
mod routing;
mod shape;
#[cfg(test)]
mod tests;
mod timestamps;

use connect_api::{Config, ConfigDef, KAFKA_VERSION, Plugins, Result, Transform};

use shape::Part;

const PACKAGE: &str = "org.apache.kafka.connect.transforms";

type Made = Result<Box<dyn Transform>>;
/// A class name, its keys, and the function that makes it.
type Class<M> = (&'static str, fn() -> ConfigDef, M);
type MakeForPart = fn(&Config, Part) -> Made;
type Make<T> = fn(&Config) -> Result<T>;

/// The transforms with a variant `$Key` and a variant `$Value`.
const OF_A_PART: [Class<MakeForPart>; 10] = [
    ("Cast", cast::keys, cast::make),
    ("ExtractField", extract::keys, extract::make),
    ("Flatten", flatten::keys, flatten::make),
    ("HeaderFrom", headers::from_keys, headers::make_from),
    ("HoistField", reshape::hoist_keys, reshape::make_hoist),
    ("InsertField", insert::keys, insert::make),
    ("MaskField", mask::keys, mask::make),
    ("ReplaceField", replace::keys, replace::make),
    ("SetSchemaMetadata", reshape::metadata_keys, reshape::make_metadata),
    ("TimestampConverter", timestamps::keys, timestamps::make),
];

const OF_A_RECORD: [Class<Make<Box<dyn Transform>>>; 6] = [
    ("DropHeaders", headers::drop_keys, headers::make_drop),
    ("Filter", ConfigDef::new, routing::make_filter),
    ("InsertHeader", headers::insert_keys, headers::make_insert),
    ("RegexRouter", routing::regex_keys, routing::make_regex),
    ("TimestampRouter", routing::timestamp_keys, routing::make_timestamp),
    ("ValueToKey", extract::to_key_keys, extract::make_to_key),
];

/// Adds all transforms and predicates to a catalog.
pub fn register(plugins: &mut Plugins) {
    for (name, keys, make) in OF_A_PART {
        for part in [Part::Key, Part::Value] {
            plugins.add_transform(
                &format!("{PACKAGE}.{name}${part:?}"),
                KAFKA_VERSION,
                keys,
                move |config| make(config, part),
            );
        }
    }
    for (name, keys, make) in OF_A_RECORD {
        plugins.add_transform(&format!("{PACKAGE}.{name}"), KAFKA_VERSION, keys, make);
    }
    predicates::register(plugins);
    debezium::register(plugins);
    confluent::register(plugins);
    record_time::register(plugins);
}
