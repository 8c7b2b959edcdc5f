//! The records of an answer, and where the task resumes after each of them.
//!
//! A page that does not move the offset, such as the last one of a cursor, is asked for again. The place then has the
//! count and the digest of the records that are written. If the page still begins with them, they are left out.
//!
//! `SIMPLE_INCREMENTING` asks for the last written record again. If another one has its place, the list has shifted.

use std::ops::Range;

use aws_lc_rs::digest::{Context, SHA256};
use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{AcceptedLosses, Config, ConfigError, Error, Loss, Result, SourceOffset};
use serde_json::Value as Json;

use super::ties::Ties;
use crate::keys::{given, needed, word};
use crate::long_numbers;

pub const MODES: &[&str] = &["SIMPLE_INCREMENTING", "CHAINING", "CURSOR_PAGINATION"];
const DATA: &str = "http.response.data.json.pointer";
const INITIAL: &str = "http.initial.offset";
/// The REST API hides this member of an offset because of its prefix.
const OVERLAP: &str = "barnabas.overlap";
const LAST: &str = "barnabas.last";
/// The members that identify a record, also after it was edited.
const ID_NAMES: [&str; 3] = ["id", "_id", "uuid"];
const OFFSET_BYTES_MAX: usize = 8192;
/// Each record holds a copy of the offset, so a small answer could take gigabytes.
const OFFSET_COPIES_BYTES_MAX: usize = 128 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    pub offset: String,
    written: Option<(usize, String)>,
    overlap: Option<Overlap>,
    /// In `SIMPLE_INCREMENTING`: the [`identity`] of the record before the offset, which the next request includes.
    last: Option<String>,
}

/// The records at the end of a page that have its last offset. The next request includes them, to find their ties.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Overlap {
    /// The offset of the record before them.
    before: String,
    count: usize,
    digest: String,
}

impl Place {
    /// The value of `${offset}`.
    pub fn requested(&self) -> String {
        match (&self.overlap, &self.last, self.offset.parse::<i64>()) {
            (Some(overlap), ..) => overlap.before.clone(),
            (_, Some(_), Ok(count)) => count.saturating_sub(1).to_string(),
            _ => self.offset.clone(),
        }
    }

    /// The items of the response that are written already. Only `CHAINING` has `offsets`.
    fn repeated(&self, items: &[Json], offsets: &[String]) -> Range<usize> {
        let has_digest =
            |range: Range<usize>, known: &str| items.get(range).is_some_and(|part| digest(part) == known);
        let Some(overlap) = &self.overlap else {
            let written = self.written.as_ref().filter(|(count, known)| has_digest(0..*count, known));
            return 0..written.map_or(0, |(count, _)| *count);
        };
        let Some(first) = offsets.iter().position(|offset| *offset == self.offset) else { return 0..0 };
        let end = first.saturating_add(overlap.count);
        // A unique offset identifies its record, even if other fields have changed since.
        let is_unique = overlap.count == 1 && offsets.get(end) != Some(&self.offset);
        let is_written = is_unique || has_digest(first..end, &overlap.digest);
        // Some APIs include the records of the requested offset.
        let start = if offsets[..first].iter().all(|offset| *offset == overlap.before) { 0 } else { first };
        start..if is_written { end } else { first }
    }

    fn at(offset: impl ToString) -> Place {
        Place { offset: offset.to_string(), written: None, overlap: None, last: None }
    }

    pub fn stored(&self) -> SourceOffset {
        let mut members = vec![("offset", Json::from(&*self.offset))];
        if let Some((count, digest)) = &self.written {
            members.extend([("count", Json::from(*count)), ("digest", Json::from(&**digest))]);
        }
        if let Some(Overlap { before, count, digest }) = &self.overlap {
            members.push((OVERLAP, serde_json::json!([before, count, digest]).to_string().into()));
        }
        members.extend(self.last.as_deref().map(|last| (LAST, last.into())));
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
    /// Whether `SIMPLE_INCREMENTING` looks for shifts.
    checks_shifts: bool,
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
        let checks_shifts = matches!(mode, Mode::Incrementing)
            && config.originals().values().any(|text| text.contains("${offset}"))
            && !AcceptedLosses::of(config.originals()).contains(Loss::MissingRows);
        Ok(Paging { mode, data: pointer(DATA, config.string(DATA))?, first: Place::at(first), checks_shifts })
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
        let overlap = match self.mode {
            Mode::Chaining(_) => {
                stored.get(OVERLAP).and_then(|text| serde_json::from_str(text.as_str()?).ok())
            }
            _ => None,
        };
        let overlap = overlap.map(|(before, count, digest)| Overlap { before, count, digest });
        let last = if self.checks_shifts { stored.get(LAST).as_ref().and_then(offset_text) } else { None };
        Ok(Place { offset: offset.ok_or_else(|| Error::config(advice))?, written, overlap, last })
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
        if matches!(self.mode, Mode::Incrementing) {
            return self.counted_page(place, items, ties);
        }
        let offsets = self.offsets(&items)?;
        let mut places = self.places(place, &items, &offsets)?;
        let mut next =
            cursor.map(Place::at).or_else(|| places.last().cloned()).unwrap_or_else(|| place.clone());
        let tail = ties.on_page(&place.requested(), &offsets);
        next.overlap = None;
        if next.offset != place.offset {
            next.overlap = tail.map(|first| Overlap {
                before: offsets[first - 1].clone(),
                count: items.len() - first,
                digest: digest(&items[first..]),
            });
        } else if place.overlap.is_none() || offsets.iter().any(|offset| *offset != place.offset) {
            let written = (!items.is_empty()).then(|| (items.len(), digest(&items)));
            next.written = written.or_else(|| place.written.clone());
        }
        if let Some(last) = places.last_mut() {
            last.clone_from(&next);
        }
        let repeated = place.repeated(&items, &offsets);
        let mut records: Vec<_> = items.into_iter().zip(places).collect();
        records.drain(repeated);
        Ok(Page { records, next })
    }

    fn counted_page(&self, place: &Place, items: Vec<Json>, ties: &Ties) -> Result<Page> {
        // An API with pages of one record would only ever send the overlap.
        let overlaps = self.checks_shifts && (items.len() > 1 || place.last.is_some()) && !ties.is_limit(1);
        let mut items = items.into_iter();
        if let Some(last) = &place.last
            && items.next().is_some_and(|item| identity(&item) != *last)
        {
            let what = format_args!(
                "The API has another record at offset {} than before. Unless it has only edited that record, its list has \
                 shifted, and the task would skip records",
                place.requested()
            );
            let keep = "set http.offset.mode to CHAINING or CURSOR_PAGINATION, with a new offset";
            return Err(Loss::MissingRows.refusal(what, keep).permanent());
        }
        let mut count: i64 = place.offset.parse().map_err(Error::failed)?;
        let mut records = Vec::new();
        for item in items {
            count = count.saturating_add(1);
            let last = overlaps.then(|| identity(&item));
            records.push((item, Place { last, ..Place::at(count) }));
        }
        let unmoved = if overlaps { place.clone() } else { Place::at(count) };
        Ok(Page { next: records.last().map_or(unmoved, |(_, next)| next.clone()), records })
    }

    /// The offset in each item, if the mode is `CHAINING`.
    fn offsets(&self, items: &[Json]) -> Result<Vec<String>> {
        let Mode::Chaining(pointer) = &self.mode else { return Ok(Vec::new()) };
        let missing = || {
            Error::failed(format_args!(
                "A record has no offset at {pointer}. Check http.offset.json.pointer."
            ))
        };
        items.iter().map(|item| item.pointer(pointer).and_then(offset_text).ok_or_else(missing)).collect()
    }

    /// The place after each item, as far as the items tell it.
    fn places(&self, place: &Place, items: &[Json], offsets: &[String]) -> Result<Vec<Place>> {
        check_copies(&place.offset, items.len())?;
        check_copies(&place.requested(), items.len())?;
        if matches!(self.mode, Mode::Cursor(_)) {
            return Ok(vec![place.clone(); items.len()]);
        }
        let mut safe = place.clone();
        offsets.iter().try_for_each(|offset| check_copies(offset, items.len()))?;
        let mut after = |index: usize| {
            // Resuming at an offset that the next record shares would lose that record.
            if offsets.get(index + 1) != Some(&offsets[index]) {
                safe = Place::at(&offsets[index]);
            }
            safe.clone()
        };
        Ok((0..offsets.len()).map(&mut after).collect())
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

/// The digest of the record's id, or of the whole record if it has none.
fn identity(item: &Json) -> String {
    let mut members = item.as_object().into_iter().flatten();
    let id = members
        .find(|(name, id)| !id.is_null() && ID_NAMES.iter().any(|known| name.eq_ignore_ascii_case(known)));
    digest(std::slice::from_ref(id.map_or(item, |(_, id)| id)))
}

/// Long numbers count as rounded, as in the digests that older releases have stored.
fn digest(items: &[Json]) -> String {
    let mut context = Context::new(&SHA256);
    items
        .iter()
        .for_each(|item| context.update(format!("{},", long_numbers::to_rounded_text(item)).as_bytes()));
    BASE64_STANDARD.encode(&context.finish().as_ref()[..15])
}
