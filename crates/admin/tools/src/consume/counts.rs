//! The flags and the output of a count.

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use record_view::{Buckets, Counts, Group, unquoted};
use serde_json::json;

use super::view::RAW_HAS_NO_FIELDS;
use crate::options::Parsed;
use crate::output::{note, say};
use crate::{ToolExit, units};

/// A longer value does not widen its column.
const COLUMN_WIDTH_MAX: usize = 40;

pub struct Counter {
    pub counts: Counts,
    fields: Vec<String>,
    /// Set for a count by time.
    zone: Option<TimeZone>,
    is_raw: bool,
}

impl Counter {
    pub fn new(parsed: &Parsed) -> Result<Counter, ToolExit> {
        let buckets = |length| Buckets::new(units::duration_ms(length)?, TimeZone::system());
        let buckets = parsed.value("bucket")?.map(buckets).transpose();
        let buckets = buckets.map_err(|reason| ToolExit::error(format!("--bucket: {reason}")))?;
        let zone = buckets.is_some().then(TimeZone::system);
        let fields = parsed.values("group-by");
        let counts = Counts::new(&fields, buckets).map_err(ToolExit::error)?;
        Ok(Counter {
            counts,
            fields: fields.into_iter().map(String::from).collect(),
            zone,
            is_raw: parsed.has("raw"),
        })
    }

    pub fn print(&self, as_json: bool) {
        let Some(groups) = self.counts.groups() else {
            let total = json!(self.counts.total());
            return say!("{}", if as_json { json!({ "count": total }) } else { total });
        };
        for (index, field) in self.fields.iter().enumerate() {
            if !groups.is_empty() && groups.iter().all(|(group, _)| group.values[index] == "null") {
                let advice = if self.is_raw { RAW_HAS_NO_FIELDS } else { "Check its spelling and its case." };
                note!("WARN No record has a value in the field {field} of --group-by. {advice}");
            }
        }
        if !as_json {
            return self.print_table(&groups);
        }
        for (group, count) in groups {
            let time = group.time.map(|time| format!("\"timestamp\":{time},")).unwrap_or_default();
            let value = group.json().map(|value| format!("\"value\":{value},")).unwrap_or_default();
            say!("{{{time}{value}\"count\":{count}}}");
        }
    }

    /// `output::table` would pad each line to the longest value.
    fn print_table(&self, groups: &[(&Group, u64)]) {
        let mut titles = vec!["COUNT".to_owned()];
        titles.extend(self.zone.as_ref().map(|_| "TIME".to_owned()));
        titles.extend(if self.fields.len() == 1 { vec!["VALUE".to_owned()] } else { self.fields.clone() });
        let mut rows = vec![titles];
        let values_of = |index: usize| groups.iter().map(|(group, _)| &*group.values[index]).collect();
        let columns: Vec<BTreeSet<&str>> = (0..self.fields.len()).map(values_of).collect();
        for (group, count) in groups {
            let mut cells = vec![count.to_string()];
            cells.extend(group.time.zip(self.zone.as_ref()).map(|(time, zone)| time_text(time, zone)));
            cells.extend(group.values.iter().zip(&columns).map(|(value, column)| value_text(value, column)));
            rows.push(cells);
        }
        let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).fold(0, usize::max);
        let widths: Vec<_> = (1..rows[0].len()).map(|next| width(next - 1).min(COLUMN_WIDTH_MAX)).collect();
        for row in &rows {
            let padded: String =
                row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}  ")).collect();
            say!("{padded}{}", row[widths.len()]);
        }
    }
}

fn time_text(ms: i64, zone: &TimeZone) -> String {
    match Timestamp::from_millisecond(ms) {
        Ok(time) if ms >= 0 => time.display_with_offset(zone.to_offset(time)).to_string(),
        _ => ms.to_string(),
    }
}

/// A text keeps its quotes if it would look like no value, or like another one in its column.
fn value_text(json: &str, column: &BTreeSet<&str>) -> String {
    let text = unquoted(json);
    let shown = if matches!(text.trim(), "" | "null") || column.contains(&*text) { json } else { &text };
    shown.replace(char::is_control, "?")
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_text_differs_from_the_same_number() {
        let column = ["1", "\"1\"", "\"2\""];
        assert_eq!(column.map(|json| super::value_text(json, &column.into())), ["1", "\"1\"", "2"]);
    }
}
