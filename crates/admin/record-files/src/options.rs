//! The options of an import as a user gives them, and the plan that remains when they are checked.

use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use serde::Deserialize;

use crate::Error;

/// Each field is the flag of `barnabas produce` with the same name.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    pub format: Option<String>,
    pub encoding: Option<String>,
    pub key_field: Option<String>,
    pub key_separator: Option<String>,
    pub delimiter: Option<String>,
    pub header_line: Option<usize>,
    pub columns: Option<String>,
    pub null: Option<String>,
    pub decimal_separator: Option<String>,
    pub date_order: Option<String>,
    pub time_zone: Option<String>,
    pub epoch_unit: Option<String>,
    pub allow_rounding: bool,
    pub keep_partitions: bool,
    pub timestamps: Option<String>,
    pub from_topic: Vec<String>,
    pub raw: bool,
    pub skip: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Lines,
    Json,
    Csv,
    /// What `mysql --batch` prints: tabs, no quotes, and escapes with a backslash.
    Mysql,
    Dump,
    /// All of the input is one record.
    Binary,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timestamps {
    /// They are kept, but a record that retention would delete at once is an error.
    Checked,
    Keep,
    Now,
}

#[derive(Clone, Copy)]
pub(crate) enum DateOrder {
    DayFirst,
    MonthFirst,
}

/// The name of each unit of time, and its decimal places in a second.
pub(crate) const EPOCH_UNITS: [(&str, usize); 4] = [("s", 0), ("ms", 3), ("us", 6), ("ns", 9)];

pub struct Plan {
    pub(crate) options: Options,
    /// Unless the options name it, the input may still turn out to be a dump.
    pub(crate) format: Format,
    pub(crate) encoding: Option<&'static Encoding>,
    pub(crate) delimiter: Option<u8>,
    pub(crate) decimal_separator: Option<char>,
    pub(crate) date_order: Option<DateOrder>,
    pub(crate) time_zone: Option<TimeZone>,
    pub(crate) epoch_places: Option<usize>,
    pub(crate) timestamps: Timestamps,
    /// False for callers that have no `--allow-rounding`. They get a warning instead.
    pub refuses_rounding: bool,
}

impl Plan {
    /// `file_name` is empty if the input has none.
    pub fn new(options: Options, file_name: &str) -> Result<Plan, Error> {
        if options.key_separator.as_deref() == Some("") {
            return Err(Error::input("--key-separator needs a text"));
        }
        if options.header_line == Some(0) {
            return Err(Error::input("--header-line counts from 1"));
        }
        let delimiter = |text: &str| match text.as_bytes() {
            // A tab is hard to type.
            b"\\t" => Some(b'\t'),
            b"\"" | b"\n" | b"\r" => None,
            [byte] => Some(*byte),
            _ => None,
        };
        let separator = |text: &str| text.parse::<char>().ok().filter(|mark| matches!(mark, ',' | '.'));
        let order = |name: &str| match name {
            "dmy" => Some(DateOrder::DayFirst),
            "mdy" => Some(DateOrder::MonthFirst),
            _ => None,
        };
        let encoding = |name: &str| Encoding::for_label(name.as_bytes());
        let time_zone = |name: &str| jiff::fmt::temporal::DateTimeParser::new().parse_time_zone(name).ok();
        let places = |name: &str| EPOCH_UNITS.iter().find(|unit| unit.0 == name).map(|unit| unit.1);
        Ok(Plan {
            format: format(options.format.as_deref(), file_name)?,
            encoding: parse(
                &options.encoding,
                encoding,
                "--encoding must be a name such as gbk, shift_jis or windows-1252",
            )?,
            delimiter: parse(
                &options.delimiter,
                delimiter,
                "--delimiter needs one ASCII character other than a quote",
            )?,
            decimal_separator: parse(
                &options.decimal_separator,
                separator,
                "--decimal-separator must be a comma or a point",
            )?,
            date_order: parse(&options.date_order, order, "--date-order must be dmy or mdy")?,
            time_zone: parse(
                &options.time_zone,
                time_zone,
                "--time-zone must be a zone such as UTC, Asia/Shanghai or +08:00",
            )?,
            epoch_places: parse(&options.epoch_unit, places, "--epoch-unit must be s, ms, us or ns")?,
            timestamps: match options.timestamps.as_deref() {
                None => Timestamps::Checked,
                Some("keep") => Timestamps::Keep,
                Some("now") => Timestamps::Now,
                Some(_) => return Err(Error::input("--timestamps must be keep or now")),
            },
            refuses_rounding: true,
            options,
        })
    }

    /// Whether the input is lines that need no decoding, unless it is a dump.
    pub fn has_plain_lines(&self) -> bool {
        self.format == Format::Lines && self.encoding.is_none()
    }

    /// The names of `--columns`. An empty one leaves its column out.
    pub(crate) fn columns(&self) -> Option<Vec<&str>> {
        Some(self.options.columns.as_ref()?.split(',').map(text::trim).collect())
    }

    /// Whether the table tells an empty string from null, as the exports of databases do.
    pub(crate) fn has_empty_strings(&self) -> bool {
        self.format == Format::Mysql || self.options.null.as_deref() == Some("")
    }

    /// Refuses options that would have no effect on input of this format.
    pub(crate) fn check(&self, format: Format, has_key: bool) -> Result<(), Error> {
        let options = &self.options;
        let table = (matches!(format, Format::Csv | Format::Mysql), "CSV");
        let dump = (format == Format::Dump, "a dump");
        let no_dump = (format != Format::Dump, "input without keys. A dump has its own");
        let lines = (format == Format::Lines, "lines. JSON and CSV have --key-field");
        for (name, is_given, (applies, input)) in [
            ("encoding", options.encoding.is_some(), (format != Format::Binary, "text")),
            ("key", has_key, no_dump),
            ("key-field", options.key_field.is_some(), no_dump),
            ("key-separator", options.key_separator.is_some(), lines),
            ("delimiter", options.delimiter.is_some(), table),
            ("header-line", options.header_line.is_some(), table),
            ("columns", options.columns.is_some(), table),
            ("null", options.null.is_some(), table),
            ("decimal-separator", options.decimal_separator.is_some(), table),
            ("date-order", options.date_order.is_some(), table),
            ("time-zone", options.time_zone.is_some(), table),
            ("epoch-unit", options.epoch_unit.is_some(), table),
            ("keep-partitions", options.keep_partitions, dump),
            ("timestamps", options.timestamps.is_some(), dump),
            ("from-topic", !options.from_topic.is_empty(), dump),
        ] {
            if is_given && !applies {
                return Err(Error::Input(format!("--{name} is only for {input}")));
            }
        }
        Ok(())
    }
}

fn parse<T>(text: &Option<String>, read: fn(&str) -> Option<T>, refusal: &str) -> Result<Option<T>, Error> {
    text.as_deref().map(|text| read(text).ok_or_else(|| Error::input(refusal))).transpose()
}

fn format(named: Option<&str>, file_name: &str) -> Result<Format, Error> {
    let extension = file_name.rsplit_once('.').map(|(_, extension)| extension);
    match named.or(extension).unwrap_or_default().to_ascii_lowercase().as_str() {
        "csv" | "tsv" => Ok(Format::Csv),
        "json" | "jsonl" | "ndjson" => Ok(Format::Json),
        _ if named.is_none() => Ok(Format::Lines),
        "lines" => Ok(Format::Lines),
        "mysql" => Ok(Format::Mysql),
        "dump" => Ok(Format::Dump),
        "binary" => Ok(Format::Binary),
        _ => Err(Error::input("--format must be lines, json, csv, mysql, dump or binary")),
    }
}
