//! Text with `${name}` variables. A value is encoded for its place, so it stays one piece of text there.

use connect_api::{ConfigError, Error, Result, Value};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use url::Url;

use crate::transport::{encode, parse_url};

const NOT_IN_HEADERS: &AsciiSet = &CONTROLS.add(b'%');
/// The client cannot send a URL or a header of 64 KiB. Its error would blame the server, and no retry would help.
const LINE_BYTES_MAX: usize = 60_000;

#[derive(Clone, Copy)]
pub enum Place {
    Url,
    Header,
    /// Inside the quotes of a JSON string.
    Json,
    Plain,
}

pub struct Template {
    /// Each variable, with the text before it.
    variables: Vec<(String, String)>,
    end: String,
    place: Place,
}

impl Template {
    pub fn new(mut text: &str, place: Place) -> Template {
        let mut variables = Vec::new();
        while let Some((before, (name, rest))) =
            text.split_once("${").and_then(|(before, rest)| Some((before, rest.split_once('}')?)))
        {
            variables.push((before.to_owned(), name.to_owned()));
            text = rest;
        }
        Template { variables, end: text.to_owned(), place }
    }

    /// The template of the URL in the key `key`, and the URL with its variables left empty. The values must not choose
    /// the server, because it gets the login.
    pub fn of_url(key: &str, text: &str) -> Result<(Template, Url), ConfigError> {
        let template = Template::new(text, Place::Url);
        let filled = |value: &str| template.fill(|_| Ok(value.to_owned())).unwrap_or_default();
        let (empty, other) = (parse_url(key, &filled(""))?, parse_url(key, &filled("1"))?);
        if empty.authority() != other.authority() {
            return Err(ConfigError::about(
                key,
                format!("{key} may have variables only in its path and its query."),
            ));
        }
        Ok((template, empty))
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.variables.iter().map(|(_, name)| name.as_str())
    }

    pub fn fill(&self, value_of: impl Fn(&str) -> Result<String>) -> Result<String> {
        let mut text = String::new();
        for (before, name) in &self.variables {
            text += before;
            let value = value_of(name)?;
            text += &match self.place {
                // Servers resolve these segments even if they are encoded.
                Place::Url if matches!(&*value, "." | "..") && !text.contains('?') => {
                    return Err(Error::data(format_args!(
                        "${{{name}}} is '{value}', which would change the URL's path"
                    )));
                }
                Place::Url => encode(&value),
                Place::Header => utf8_percent_encode(&value, NOT_IN_HEADERS).to_string(),
                Place::Json => {
                    let quoted = serde_json::Value::String(value).to_string();
                    quoted[1..quoted.len() - 1].to_owned()
                }
                Place::Plain => value,
            };
        }
        Ok(text + &self.end)
    }

    pub fn fill_url(&self, value_of: impl Fn(&str) -> Result<String>) -> Result<Url> {
        Url::parse(&within_limit("URL", self.fill(value_of)?)?)
            .map_err(|error| Error::data(format_args!("The URL is not valid: {error}")))
    }
}

pub struct HeaderTemplates(Vec<(String, Template)>);

impl HeaderTemplates {
    pub fn new(headers: Vec<(String, String)>) -> HeaderTemplates {
        HeaderTemplates(
            headers.into_iter().map(|(name, value)| (name, Template::new(&value, Place::Header))).collect(),
        )
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flat_map(|(_, template)| template.names())
    }

    pub fn fill(&self, value_of: impl Fn(&str) -> Result<String>) -> Result<Vec<(String, String)>> {
        self.0
            .iter()
            .map(|(name, template)| Ok((name.clone(), within_limit("header", template.fill(&value_of)?)?)))
            .collect()
    }
}

fn within_limit(what: &str, text: String) -> Result<String> {
    if text.len() > LINE_BYTES_MAX {
        return Err(Error::data(format_args!("A {what} may have {LINE_BYTES_MAX} bytes at most.")));
    }
    Ok(text)
}

/// The field of a struct or a map. Dots lead into inner ones, unless a field has the whole name.
pub fn field<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    let member = |name: &str| match value {
        Value::Struct(fields) => fields.get(name).ok(),
        Value::Map(entries) => entries.get(name),
        _ => None,
    };
    let inner = || path.split_once('.').and_then(|(first, rest)| field(member(first)?, rest));
    member(path).or_else(inner)
}
