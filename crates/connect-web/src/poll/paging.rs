//! The records of an answer, and where the task resumes after each of them.
//!
//! A page that does not move the offset, such as the last one of a cursor, is asked for again. The place then has the
//! count and the digest of the records that are written. If the page still begins with them, they are left out.

use aws_lc_rs::digest::{Context, SHA256};
use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{Config, ConfigError, Error, Result, SourceOffset};
use serde_json::Value as Json;

use super::ties::Ties;
use crate::keys::{given, needed, word};
use crate::long_numbers;

pub const MODES: &[&str] = &["SIMPLE_INCREMENTING", "CHAINING", "CURSOR_PAGINATION"];
const DATA: &str = "http.response.data.json.pointer";
const INITIAL: &str = "http.initial.offset";
const OFFSET_BYTES_MAX: usize = 8192;
/// Each record holds a copy of the offset, so a small answer could take gigabytes.
const OFFSET_COPIES_BYTES_MAX: usize = 128 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The value of `${offset}`.
    pub offset: String,
    written: Option<(usize, String)>,
}

impl Place {
    fn at(offset: impl ToString) -> Place {
        Place { offset: offset.to_string(), written: None }
    }

    pub fn stored(&self) -> SourceOffset {
        let mut members = vec![("offset", Json::from(&*self.offset))];
        if let Some((count, digest)) = &self.written {
            members.extend([("count", Json::from(*count)), ("digest", Json::from(&**digest))]);
        }
        SourceOffset::new(members)
    }
}

enum Mode {
    Incrementing,
    /// With the pointer into a record.
    Chaining(String),
    /// With the pointer into the answer.
    Cursor(String),
}

pub struct Paging {
    mode: Mode,
    data: String,
    first: Place,
}

pub struct Page {
    /// Each new record, with the place after it.
    pub records: Vec<(Json, Place)>,
    pub next: Place,
}

impl Paging {
    pub fn new(config: &Config) -> Result<Paging, ConfigError> {
        let pointer = |key, text: &str| match text.is_empty() || text.starts_with('/') {
            true => Ok(text.to_owned()),
            false => Err(ConfigError::invalid(key, text, "a JSON pointer begins with /")),
        };
        let of_mode = |key| pointer(key, needed(config, key, "This http.offset.mode")?);
        let (mode, first) = match (&*word(config, "http.offset.mode"), given(config, INITIAL)) {
            ("chaining", first) => {
                (Mode::Chaining(of_mode("http.offset.json.pointer")?), first.unwrap_or_default())
            }
            ("cursor_pagination", first) => {
                (Mode::Cursor(of_mode("http.next.page.json.pointer")?), first.unwrap_or_default())
            }
            (_, Some(first)) if first.parse::<i64>().is_err() => {
                return Err(ConfigError::invalid(INITIAL, first, "SIMPLE_INCREMENTING needs an integer"));
            }
            (_, first) => (Mode::Incrementing, first.unwrap_or("0")),
        };
        Ok(Paging { mode, data: pointer(DATA, config.string(DATA))?, first: Place::at(first) })
    }

    pub fn resume(&self, stored: Option<&SourceOffset>) -> Result<Place> {
        let Some(stored) = stored else { return Ok(self.first.clone()) };
        let offset = stored.get("offset").as_ref().and_then(offset_text);
        let offset =
            offset.filter(|text| !matches!(self.mode, Mode::Incrementing) || text.parse::<i64>().is_ok());
        let advice =
            r#"The offset must be {"offset": "VALUE"} and suit http.offset.mode. Change or reset it."#;
        let count = stored.get_i64("count").and_then(|count| usize::try_from(count).ok());
        let written = count.zip(stored.get("digest").as_ref().and_then(offset_text));
        Ok(Place { offset: offset.ok_or_else(|| Error::config(advice))?, written })
    }

    pub fn lacks_data(&self, answer: &Json) -> bool {
        !answer.is_null() && answer.pointer(&self.data).is_none()
    }

    /// Reads the answer to the request for `place`.
    pub fn page(&self, place: &Place, mut answer: Json, ties: &mut Ties) -> Result<Page> {
        let cursor = match &self.mode {
            Mode::Cursor(pointer) => next_cursor(&answer, pointer)?,
            _ => None,
        };
        // Many APIs leave out an empty list.
        let items = match answer.pointer_mut(&self.data).map(Json::take) {
            None | Some(Json::Null) => Vec::new(),
            Some(Json::Array(items)) => items,
            Some(one) => vec![one],
        };
        let mut places = self.places(place, &items, ties)?;
        let mut next =
            cursor.map(Place::at).or_else(|| places.last().cloned()).unwrap_or_else(|| place.clone());
        if next.offset == place.offset {
            let written = (!items.is_empty()).then(|| (items.len(), digest(&items)));
            next.written = written.or_else(|| place.written.clone());
        }
        if let Some(last) = places.last_mut() {
            last.clone_from(&next);
        }
        let is_start = |(count, known): &&(usize, String)| {
            items.get(..*count).is_some_and(|start| digest(start) == *known)
        };
        let skipped = place.written.as_ref().filter(is_start).map_or(0, |(count, _)| *count);
        Ok(Page { records: items.into_iter().zip(places).skip(skipped).collect(), next })
    }

    /// The place after each item, as far as the items tell it.
    fn places(&self, place: &Place, items: &[Json], ties: &mut Ties) -> Result<Vec<Place>> {
        check_copies(&place.offset, items.len())?;
        match &self.mode {
            Mode::Cursor(_) => Ok(vec![place.clone(); items.len()]),
            Mode::Incrementing => {
                let first: i64 = place.offset.parse().map_err(Error::failed)?;
                Ok((1..).take(items.len()).map(|count| Place::at(first.saturating_add(count))).collect())
            }
            Mode::Chaining(pointer) => {
                let missing = || {
                    Error::failed(format_args!(
                        "A record has no offset at {pointer}. Check http.offset.json.pointer."
                    ))
                };
                let offsets =
                    items.iter().map(|item| item.pointer(pointer).and_then(offset_text).ok_or_else(missing));
                let (offsets, mut safe) = (offsets.collect::<Result<Vec<_>>>()?, place.clone());
                offsets.iter().try_for_each(|offset| check_copies(offset, items.len()))?;
                let mut after = |index: usize| {
                    // Resuming at an offset that the next record shares would lose that record.
                    if offsets.get(index + 1) != Some(&offsets[index]) {
                        safe = Place::at(&offsets[index]);
                    }
                    safe.clone()
                };
                let mut places: Vec<Place> = (0..offsets.len()).map(&mut after).collect();
                if let (Some(first), Some(last)) = (ties.on_page(&place.offset, &offsets), places.last_mut())
                {
                    let repeated = &items[first..];
                    *last = Place {
                        offset: offsets[first - 1].clone(),
                        written: Some((repeated.len(), digest(repeated))),
                    };
                }
                Ok(places)
            }
        }
    }
}

fn check_copies(offset: &str, records: usize) -> Result<()> {
    if offset.len().saturating_mul(records) > OFFSET_COPIES_BYTES_MAX {
        return Err(Error::failed(format_args!(
            "A response has {records} records, too many for an offset of {} bytes. Ask for smaller pages.",
            offset.len()
        )));
    }
    Ok(())
}

fn next_cursor(answer: &Json, pointer: &str) -> Result<Option<String>> {
    match answer.pointer(pointer) {
        None | Some(Json::Null | Json::Bool(false)) => Ok(None),
        Some(cursor) => match offset_text(cursor) {
            Some(text) => Ok(Some(text).filter(|text| !text.is_empty())),
            None => Err(Error::failed(format_args!(
                "The response has no cursor at {pointer}. Check http.next.page.json.pointer."
            ))),
        },
    }
}

fn offset_text(value: &Json) -> Option<String> {
    match value {
        Json::String(text) if text.len() <= OFFSET_BYTES_MAX => Some(text.clone()),
        Json::Number(number) => Some(number.to_string()),
        _ => long_numbers::digits(value).filter(|digits| digits.len() <= OFFSET_BYTES_MAX).map(str::to_owned),
    }
}

/// Long numbers count as rounded, as in the digests that older releases have stored.
fn digest(items: &[Json]) -> String {
    let mut context = Context::new(&SHA256);
    items
        .iter()
        .for_each(|item| context.update(format!("{},", long_numbers::to_rounded_text(item)).as_bytes()));
    BASE64_STANDARD.encode(&context.finish().as_ref()[..15])
}
