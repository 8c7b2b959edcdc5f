//! Reads settings, and selects those of one mechanism of one listener.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io::Read;
use std::ops::RangeInclusive;
use std::str::FromStr;

use crate::{Error, jaas};

/// Settings under Kafka's keys.
pub type Properties = BTreeMap<String, String>;

/// The settings of one mechanism of one listener, for [`Verifier::new`](crate::Verifier::new), and for the
/// [`Login`](crate::Login) of this node at other nodes.
///
/// `listener.name.<listener>.<mechanism>.<key>` comes before `listener.name.<listener>.<key>`, and that before `<key>`.
/// `all` may include the result of [`java_options`](crate::java_options).
pub fn listener_properties(all: &Properties, listener: &str, mechanism: &str) -> Properties {
    let listener = listener.to_ascii_lowercase();
    let of_listener = format!("listener.name.{listener}.");
    let of_mechanism = format!("{of_listener}{}.", mechanism.to_ascii_lowercase());
    let mut own = all.clone();
    own.retain(|key, _| !key.starts_with("listener.name."));
    own.extend(with_prefix(all, &of_listener));
    // Kafka reads a server's JAAS line only under the prefix of its mechanism, so the file comes before other lines.
    let sections = [format!("{listener}.KafkaServer"), "KafkaServer".to_owned()];
    if let Some(section) = sections.iter().find_map(|name| all.get(&jaas::section_key(name))) {
        own.insert(jaas::CONFIG.to_owned(), section.clone());
    }
    own.retain(|key, _| !jaas::is_section_key(key));
    own.extend(with_prefix(all, &of_mechanism));
    own.insert("sasl.mechanism".to_owned(), mechanism.to_owned());
    own
}

fn with_prefix<'a>(all: &'a Properties, prefix: &'a str) -> impl Iterator<Item = (String, String)> + 'a {
    all.iter().filter_map(move |(key, value)| {
        let (beginning, rest) = key.split_at_checked(prefix.len())?;
        beginning.eq_ignore_ascii_case(prefix).then(|| (rest.to_owned(), value.clone()))
    })
}

/// The value without the spaces around it. An empty value counts as not set.
pub(crate) fn get<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    properties.get(key).map(|value| text::trim(value)).filter(|value| !value.is_empty())
}

/// The items between the commas.
pub(crate) fn list<'a>(properties: &'a Properties, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    get(properties, key).unwrap_or_default().split(',').map(text::trim).filter(|item| !item.is_empty())
}

pub(crate) fn number<T>(
    properties: &Properties,
    key: &str,
    default: T,
    range: RangeInclusive<T>,
) -> Result<T, Error>
where
    T: FromStr + PartialOrd + Display,
{
    let Some(text) = get(properties, key) else { return Ok(default) };
    text.parse().ok().filter(|number| range.contains(number)).ok_or_else(|| {
        Error::Config(format!(
            "{key} is {text}, but must be a number from {} to {}",
            range.start(),
            range.end()
        ))
    })
}

/// A setting whose default is false.
pub(crate) fn flag(properties: &Properties, key: &str) -> Result<bool, Error> {
    let text = get(properties, key).unwrap_or("false");
    text.to_ascii_lowercase()
        .parse()
        .map_err(|_| Error::Config(format!("{key} is {text}, but must be true or false")))
}

/// The size limit of every file and of every answer of an endpoint.
pub(crate) const DOCUMENT_BYTES_MAX: u64 = 1 << 20;

/// Reads the text file that the setting `key` names.
pub(crate) fn read_text(key: &str, path: &str) -> Result<String, Error> {
    let problem = |why: String| Error::Config(format!("{key}: cannot read {path}: {why}"));
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(DOCUMENT_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| problem(error.to_string()))?;
    if bytes.len() as u64 > DOCUMENT_BYTES_MAX {
        return Err(problem("the file is larger than 1 MiB".to_owned()));
    }
    text::decode(&bytes).map_err(|fault| problem(format!("line {} is not UTF-8 text", fault.line)))
}
