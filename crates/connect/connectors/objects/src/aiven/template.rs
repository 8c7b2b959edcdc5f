//! Aiven's templates for names, such as `{{topic}}/{{partition}}-{{start_offset:padding=true}}.gz`.

use connect_api::java::DAY_MS;
use jiff::tz::TimeZone;

use crate::names::{Pattern, Period, Piece};

/// The error is the end of a sentence about the template.
pub fn parse(template: &str, zone: &TimeZone) -> Result<Vec<Piece>, String> {
    let (mut pieces, mut rest) = (Vec::new(), template);
    while let Some((text, after)) = rest.split_once("{{") {
        let (inner, after) = after.split_once("}}").ok_or("has {{ without }}")?;
        let inner: String = inner.split_whitespace().collect();
        pieces.extend([
            text.into(),
            variable(&inner, zone).ok_or(format!("has the unknown variable {inner:?}"))?,
        ]);
        rest = after;
    }
    pieces.push(rest.into());
    let has = |is: fn(&Piece) -> bool| pieces.iter().any(is);
    let has_offset = has(|piece| matches!(piece, Piece::Offset(_)));
    let is_unique =
        has_offset && has(|it| matches!(it, Piece::Topic)) && has(|it| matches!(it, Piece::Partition(_)));
    if !is_unique && (has_offset || !has(|piece| matches!(piece, Piece::Key))) {
        return Err("must have topic, partition and start_offset, or key without start_offset".to_owned());
    }
    // Two topics that a transform gives one name have the same offsets.
    if let Some(last) = pieces.iter_mut().rfind(|piece| has_offset && matches!(piece, Piece::Topic)) {
        *last = Piece::SourceTopic;
    }
    Ok(pieces)
}

fn variable(text: &str, zone: &TimeZone) -> Option<Piece> {
    let time = |pattern, zone| Some(Piece::Time(Period::new(Pattern::new(pattern).ok()?, zone, DAY_MS / 24)));
    match text.split_once(':').unwrap_or((text, "padding=false")) {
        ("topic", "padding=false") => Some(Piece::Topic),
        ("key", "padding=false") => Some(Piece::Key),
        ("partition", "padding=false") => Some(Piece::Partition(0)),
        ("partition", "padding=true") => Some(Piece::Partition(10)),
        ("start_offset", "padding=false") => Some(Piece::Offset(0)),
        ("start_offset", "padding=true") => Some(Piece::Offset(20)),
        ("utc_date", "padding=false") => time("yyyy-MM-dd", TimeZone::UTC),
        ("local_date", "padding=false") => time("yyyy-MM-dd", TimeZone::system()),
        ("timestamp", parameter) => {
            let unit =
                parameter.strip_prefix("unit=").filter(|it| ["yyyy", "YYYY", "MM", "dd", "HH"].contains(it));
            time(unit?, zone.clone())
        }
        _ => None,
    }
}
