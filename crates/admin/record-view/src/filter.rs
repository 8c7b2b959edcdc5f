//! Which records a search selects. A record must meet all conditions, and they apply to the decoded text.

use std::cell::OnceCell;
use std::sync::atomic::{AtomicBool, Ordering};

use patterns::{Automaton, Options};
use records::RecordHeader;
use regex::bytes::{Regex, RegexBuilder};
use serde::Deserialize;
use utoipa::ToSchema;

use crate::decode::Decoder;
use crate::excerpt::{Excerpt, Part};
use crate::expression::Expression;
use crate::json_field::{FieldPath, unescaped};
use crate::record::{Place, Record};

/// A search looks through this much of the text that a binary format gives.
const TEXT_BYTES_MAX: usize = 2 << 20;
const PATTERN_BYTES_MAX: usize = 1000;
const REGEX_BYTES_MAX: usize = 512 << 10;
const REGEX_CACHE_BYTES_MAX: usize = 128 << 10;
/// The steps of one pattern in one text: a second or two.
const STEPS_MAX: usize = 1 << 28;
/// The search for the place of a match cannot count its steps. So for a regular expression, it gets a short text.
const LOCATED_BYTES_MAX: usize = 64 << 10;
const LOCATOR_BYTES_MAX: usize = 128 << 10;

/// How a condition is compared with a text.
#[derive(Clone, Copy, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessageMatching)]
pub enum Matching {
    /// The text contains the condition, in any case.
    #[default]
    Contains,
    Equals,
    Regex,
}

/// The conditions as the caller has written them. An empty one selects everything.
#[derive(Debug, Default)]
pub struct Conditions<'a> {
    pub anywhere: &'a str,
    pub key: &'a str,
    pub value: &'a str,
    pub header: &'a str,
    /// The value must be JSON with this field, and `value` applies to the field.
    pub field: &'a str,
    pub expression: &'a str,
    pub matching: Matching,
}

struct Pattern {
    automaton: Automaton,
    /// Finds the place of a match. A very large pattern has none.
    locator: Option<Regex>,
    located_bytes_max: usize,
    /// A text has needed too many steps. No further text is searched, and `Filter::check` fails.
    has_given_up: AtomicBool,
}

impl Pattern {
    fn is_match(&self, text: &[u8]) -> bool {
        if self.has_given_up.load(Ordering::Relaxed) {
            return false;
        }
        self.automaton.is_match_within(text, STEPS_MAX).unwrap_or_else(|_| {
            self.has_given_up.store(true, Ordering::Relaxed);
            false
        })
    }

    fn excerpt(&self, part: Part, text: &[u8]) -> Option<Excerpt> {
        let locate = |text: &[u8]| {
            let found = self.locator.as_ref()?.find(text.get(..self.located_bytes_max).unwrap_or(text))?;
            (!found.is_empty()).then(|| Excerpt::new(part, text, found.range()))
        };
        unescaped(text).and_then(|text| locate(&text)).or_else(|| locate(text))
    }
}

pub struct Filter {
    anywhere: Option<Pattern>,
    key: Option<Pattern>,
    value: Option<Pattern>,
    header: Option<Pattern>,
    field: Option<FieldPath>,
    expression: Option<Expression>,
}

impl Filter {
    pub fn new(conditions: &Conditions<'_>) -> Result<Filter, String> {
        let pattern = |name, text| pattern(name, text, conditions.matching);
        let field = Some(conditions.field.trim()).filter(|field| !field.is_empty());
        let expression = Some(conditions.expression.trim()).filter(|text| !text.is_empty());
        let refusal = |why| format!("The condition cannot be used: {why}.");
        Ok(Filter {
            expression: expression.map(Expression::parse).transpose().map_err(refusal)?,
            anywhere: pattern("search", conditions.anywhere)?,
            key: pattern("key", conditions.key)?,
            value: pattern("value", conditions.value)?,
            header: pattern("header", conditions.header)?,
            field: field.map(FieldPath::parse).transpose()?,
        })
    }

    pub fn selects_all(&self) -> bool {
        self.key.is_none() && !self.can_miss_tombstones()
    }

    /// Whether the filter can select a record and not the tombstone of its key.
    pub fn can_miss_tombstones(&self) -> bool {
        let patterns = [&self.anywhere, &self.value, &self.header];
        self.field.is_some() || self.expression.is_some() || patterns.iter().any(|pattern| pattern.is_some())
    }

    /// The fields of the condition that no tested record has had: misspelled names, or texts without their quotes.
    pub fn missing_fields(&self) -> Vec<String> {
        self.expression.as_ref().map(Expression::missing_fields).unwrap_or_default()
    }

    /// Fails if `selects` could not decide about a record.
    pub fn check(&self) -> Result<(), String> {
        let mut patterns = [&self.anywhere, &self.key, &self.value, &self.header].into_iter().flatten();
        if patterns.any(|pattern| pattern.has_given_up.load(Ordering::Relaxed)) {
            return Err("The search needs too many steps for one message. Simplify it.".to_owned());
        }
        Ok(())
    }

    pub fn selects(&self, record: &Record<'_>, decoder: &Decoder) -> bool {
        let [of_key, of_value] = record.places();
        let text = |bytes, place| decoder.searchable(bytes, place, TEXT_BYTES_MAX);
        let in_part = |pattern: &Pattern, bytes, place| {
            let text = text(bytes, place);
            // The text has only the Base64 of a Protobuf `Any` whose type is unknown.
            finds(pattern, &text)
                || *text != *bytes
                    && memchr::memmem::find(&text, b"\"@bytes\"").is_some()
                    && pattern.is_match(bytes)
        };
        let in_key = |pattern| record.key.is_some_and(|key| in_part(pattern, key, of_key));
        let in_value = |pattern| record.value.is_some_and(|value| in_part(pattern, value, of_value));
        let in_headers = |pattern| record.headers().any(|header| in_header(pattern, header, decoder));
        let in_field = |path: &FieldPath| {
            let test =
                |field: &str| self.value.as_ref().is_none_or(|pattern| finds(pattern, field.as_bytes()));
            record.value.is_some_and(|value| path.any(&text(value, of_value), &test))
        };
        let part = |is_key| {
            if is_key { Some(text(record.key?, of_key)) } else { Some(text(record.value?, of_value)) }
        };
        self.key.as_ref().is_none_or(in_key)
            && self.expression.as_ref().is_none_or(|expression| expression.holds(part))
            && self.header.as_ref().is_none_or(in_headers)
            && self.field.as_ref().map_or_else(|| self.value.as_ref().is_none_or(in_value), in_field)
            && self.anywhere.as_ref().is_none_or(|any| in_key(any) || in_value(any) || in_headers(any))
    }

    /// Where the searches match in a selected record: at most once in the key, in the value and in the headers.
    pub fn excerpts(&self, record: &Record<'_>, decoder: &Decoder) -> Vec<Excerpt> {
        let [of_key, of_value] = record.places();
        let text = |bytes, place| decoder.searchable(bytes, place, TEXT_BYTES_MAX);
        let in_key = |pattern: &Pattern| pattern.excerpt(Part::Key, &text(record.key?, of_key));
        let in_value = |pattern: &Pattern| pattern.excerpt(Part::Value, &text(record.value?, of_value));
        let in_field = |pattern: &Pattern| {
            let Some(path) = &self.field else { return in_value(pattern) };
            let found = OnceCell::new();
            let keep = |field: &str| {
                pattern
                    .excerpt(Part::Value, field.as_bytes())
                    .is_some_and(|excerpt| found.set(excerpt).is_ok())
            };
            path.any(&text(record.value?, of_value), &keep);
            Some(Excerpt { is_cut_before: true, is_cut_after: true, ..found.into_inner()? })
        };
        let in_headers =
            |pattern: &Pattern| record.headers().find_map(|header| header_excerpt(pattern, header, decoder));
        let anywhere = self.anywhere.as_ref();
        let found = [
            self.key.as_ref().and_then(in_key).or_else(|| in_key(anywhere?)),
            self.value.as_ref().and_then(in_field).or_else(|| in_value(anywhere?)),
            self.header.as_ref().and_then(in_headers).or_else(|| in_headers(anywhere?)),
        ];
        found.into_iter().flatten().collect()
    }
}

/// A header matches by its name, by its value, or as `name=value`.
fn in_header(pattern: &Pattern, header: RecordHeader<'_>, decoder: &Decoder) -> bool {
    let value = header.value.map(|value| decoder.searchable(value, Place::Header, TEXT_BYTES_MAX));
    pattern.is_match(header.key)
        || value.is_some_and(|value| {
            finds(pattern, &value) || pattern.is_match(&[header.key, b"=", &value].concat())
        })
}

fn header_excerpt(pattern: &Pattern, header: RecordHeader<'_>, decoder: &Decoder) -> Option<Excerpt> {
    let value = header.value.map(|value| decoder.searchable(value, Place::Header, TEXT_BYTES_MAX));
    let value = value.unwrap_or_default();
    // A pattern with anchors matches only the name or only the value.
    let texts = [&[header.key, b"=", &value].concat()[..], header.key, &value]
        .map(|text| pattern.excerpt(Part::Header, text));
    texts.into_iter().flatten().next()
}

/// Many JSON writers escape all letters outside of ASCII, and people search for the letters.
fn finds(pattern: &Pattern, text: &[u8]) -> bool {
    pattern.is_match(text) || unescaped(text).is_some_and(|text| pattern.is_match(&text))
}

fn pattern(name: &str, text: &str, matching: Matching) -> Result<Option<Pattern>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    if text.len() > PATTERN_BYTES_MAX {
        return Err(format!("`{name}` has more than {PATTERN_BYTES_MAX} bytes: shorten it"));
    }
    let source = match matching {
        Matching::Contains => format!("(?i){}", regex::escape(text)),
        Matching::Equals => text::pattern::anchored(&regex::escape(text)),
        Matching::Regex => text.to_owned(),
    };
    let options = Options {
        compiled_bytes_max: REGEX_BYTES_MAX,
        cache_bytes_max: REGEX_CACHE_BYTES_MAX,
        ..Options::default()
    };
    // `\w{32}` is too large with all letters of Unicode, and small with those of ASCII.
    let built = Automaton::new(&source, options).or_else(|error| match error {
        patterns::Error::TooLarge(_) => Automaton::new(&source, Options { has_unicode: false, ..options }),
        error => Err(error),
    });
    let refusal = |error| format!("`{name}` is not a usable regular expression: {error}");
    let automaton = built.map_err(refusal)?;
    let locator = |has_unicode| {
        let mut builder = RegexBuilder::new(&source);
        builder.unicode(has_unicode).size_limit(LOCATOR_BYTES_MAX).dfa_size_limit(REGEX_CACHE_BYTES_MAX);
        builder.build().ok()
    };
    Ok(Some(Pattern {
        automaton,
        locator: locator(true).or_else(|| locator(false)),
        located_bytes_max: if matches!(matching, Matching::Regex) { LOCATED_BYTES_MAX } else { usize::MAX },
        has_given_up: AtomicBool::new(false),
    }))
}
