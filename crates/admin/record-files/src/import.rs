//! Turns input into records that are encoded and checked. It holds one record at a time, and its methods block.

use std::io::{Read, Seek};
use std::sync::OnceLock;

use barnabas_schema_client::wire::{KEY_HEADER, VALUE_HEADER};
use bytes::Bytes;
use client::{Header, ProducerRecord};

use crate::csv::{self, Fields};
use crate::encoder::Rounding;
use crate::text_reader::TextReader;
use crate::warnings::warn_once;
use crate::{
    Encoder, Error, Format, Plan, Schemas, Target, Warnings, compact, dump, json_values, keys, sniff,
};

/// Escapes, indentation and the names of fields make the text of a record larger than its bytes.
const TEXT_FACTOR: usize = 8;
const TEXT_LIMIT_MIN: usize = 32 << 20;

/// Input that can be read more than once.
pub trait Input: Read + Seek {}
impl<T: Read + Seek> Input for T {}

/// A record, and the line of the input on which it begins.
pub type Numbered = (usize, ProducerRecord);
type Sink<'a> = &'a mut dyn FnMut(Numbered) -> Result<(), Error>;
/// The number of a line, and its bytes.
type Line = (usize, Vec<u8>);

/// The bytes that a record's key, value and headers take.
pub fn memory_of(record: &ProducerRecord) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers =
        record.headers.iter().map(|header| size_of::<Header>() + header.key.len() + length(&header.value));
    length(&record.key) + length(&record.value) + headers.sum::<usize>()
}

pub struct Import {
    pub plan: Plan,
    /// The topic, and the key, partition and headers of all records.
    pub template: ProducerRecord,
    pub schemas: Schemas,
    pub target: Target,
    pub warnings: Warnings,
    /// Reading sets this to the names in a table's first row if they look like a header, but may as well be data.
    pub guessed_header: OnceLock<String>,
}

impl Import {
    /// Reads a file from its start. To write nothing after a mistake, callers first read it without sending.
    pub fn read_file(&self, input: &mut dyn Input, sink: Sink<'_>) -> Result<Format, Error> {
        if self.plan.format == Format::Binary {
            let mut bytes = Vec::new();
            input.rewind().map_err(Error::input)?;
            input.take(self.text_bytes_max() as u64).read_to_end(&mut bytes).map_err(Error::input)?;
            let mut pass = Pass::start(self, Format::Binary, sink)?;
            pass.value(1, Some(bytes))?;
            return pass.finish();
        }
        let mut text = TextReader::new(input, self.plan.encoding, self.text_bytes_max());
        let options = &self.plan.options;
        // An empty dump has no mark.
        let is_expected =
            options.keep_partitions || options.timestamps.is_some() || !options.from_topic.is_empty();
        let is_dump = options.format.is_none() && sniff::begins_dump(text.ahead()?).unwrap_or(is_expected);
        let mut pass = Pass::start(self, if is_dump { Format::Dump } else { self.plan.format }, sink)?;
        match pass.format {
            Format::Lines | Format::Binary => pass.lines(&mut || text.next_line())?,
            Format::Json => {
                json_values::read(&mut text, &mut |line, json| pass.value(line, Some(compact(json).into())))?
            }
            Format::Csv | Format::Mysql => {
                csv::read(&mut text, self, &mut |line, json| pass.value(line, Some(json.into())))?
            }
            Format::Dump => pass.dump(&mut text)?,
        }
        pass.finish()
    }

    /// Reads lines as they come. They may be binary.
    pub fn read_lines(
        &self,
        lines: &mut dyn Iterator<Item = std::io::Result<Vec<u8>>>,
        sink: Sink<'_>,
    ) -> Result<Format, Error> {
        let mut pass = Pass::start(self, Format::Lines, sink)?;
        let mut numbered = (1..).zip(lines).map(|(line, bytes)| Ok((line, bytes.map_err(Error::input)?)));
        pass.lines(&mut || numbered.next().transpose())?;
        pass.finish()
    }

    /// Makes one record of each value, which has a number for messages. None is a tombstone.
    pub fn read_values(
        &self,
        values: &mut dyn Iterator<Item = (usize, Option<Vec<u8>>)>,
        sink: Sink<'_>,
    ) -> Result<Format, Error> {
        let mut pass = Pass::start(self, Format::Lines, sink)?;
        for (line, value) in values {
            pass.value(line, value)?;
        }
        pass.finish()
    }

    /// Names the schema with which the values of this format are encoded.
    pub fn schema_name(&self, format: Format) -> Option<String> {
        self.schemas.value.as_ref().filter(|encoder| encoder.is_chosen || format != Format::Dump)?.describe()
    }

    pub(crate) fn rounding(&self, line: usize) -> Rounding<'_> {
        if self.plan.options.allow_rounding {
            Rounding::Allowed
        } else {
            Rounding::Reported { line, warnings: &self.warnings, is_strict: self.plan.refuses_rounding }
        }
    }

    fn text_bytes_max(&self) -> usize {
        self.target.record_bytes_max.saturating_mul(TEXT_FACTOR).max(TEXT_LIMIT_MIN)
    }

    /// Each version of its schema gives a key other bytes, so a key needs a tombstone for each version that it fits.
    fn tombstones(&self, line: usize) -> Result<Vec<ProducerRecord>, Error> {
        let mut records = Vec::new();
        if let Schemas { registry: Some(registry), key: Some(encoder), .. } = &self.schemas
            && self.template.key.is_some()
        {
            let others =
                encoder.other_versions(registry).map_err(|error| Error::Schema(error.to_string()))?;
            records.extend(others.iter().filter_map(|other| self.record(line, Some(other), None).ok()));
        }
        match self.record(line, self.schemas.key.as_ref(), None) {
            Err(error) if records.is_empty() => return Err(error),
            latest => records.extend(latest.ok()),
        }
        if records.len() > 1 {
            let count = records.len();
            warn_once!(
                self.warnings,
                "The key fits {count} versions of its schema, so each gets a tombstone."
            );
        }
        Ok(records)
    }

    fn record(
        &self,
        line: usize,
        key_encoder: Option<&Encoder>,
        mut value: Option<Vec<u8>>,
    ) -> Result<ProducerRecord, Error> {
        let options = &self.plan.options;
        let key = match (&options.key_field, &options.key_separator) {
            (Some(name), _) => Some(keys::from_field(value.as_deref().unwrap_or_default(), name)?.into()),
            (_, Some(separator)) => {
                Some(keys::before_separator(value.as_mut().unwrap_or(&mut Vec::new()), separator)?.into())
            }
            _ => self.template.key.clone(),
        };
        let encode = |encoder: Option<&Encoder>, bytes: Option<Bytes>| match (encoder, bytes) {
            (Some(encoder), Some(json)) => {
                encoder.encode(&json, self.rounding(line)).map(|bytes| Some(bytes.into()))
            }
            (_, bytes) => Ok(bytes),
        };
        let mut record = ProducerRecord {
            key: encode(key_encoder, key).map_err(|error| error.within("the key"))?,
            value: encode(self.schemas.value.as_ref(), value.map(Bytes::from))?,
            ..self.template.clone()
        };
        // Readers would prefer such a header to the new id.
        record.headers.retain(|header| match header.key.as_str() {
            KEY_HEADER => self.schemas.key.is_none(),
            VALUE_HEADER => self.schemas.value.is_none(),
            _ => true,
        });
        Ok(record)
    }
}

/// One reading of the input.
struct Pass<'a> {
    import: &'a Import,
    format: Format,
    sink: Sink<'a>,
    /// The records so far, including the skipped ones.
    count: u64,
}

impl<'a> Pass<'a> {
    fn start(import: &'a Import, format: Format, sink: Sink<'a>) -> Result<Pass<'a>, Error> {
        let options = &import.plan.options;
        let has_key = import.template.key.is_some();
        let keys = [has_key, options.key_field.is_some(), options.key_separator.is_some()];
        if keys.into_iter().filter(|is_given| *is_given).count() > 1 {
            return Err(Error::input("give only one of --key, --key-field and --key-separator"));
        }
        if options.keep_partitions && import.template.partition.is_some() {
            return Err(Error::input("give only one of --partition and --keep-partitions"));
        }
        import.plan.check(format, has_key)?;
        Ok(Pass { import, format, sink, count: 0 })
    }

    /// An empty line is no record, as it is none in JSON Lines and CSV.
    fn lines(&mut self, next: &mut dyn FnMut() -> Result<Option<Line>, Error>) -> Result<(), Error> {
        let import = self.import;
        let options = &import.plan.options;
        let mut first_line = Vec::new();
        let mut first_empty = None;
        while let Some((line, mut bytes)) = next()? {
            if line == 1 && (bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff")) {
                return Err(Error::input("this is UTF-16. Give it with --file"));
            }
            if line == 1 && bytes.starts_with("\u{feff}".as_bytes()) {
                bytes.drain(..3);
            }
            if line == 1 && options.format.is_none() {
                sniff::check_first_line(&bytes, &Fields::of(import))?;
                first_line.clone_from(&bytes);
            }
            if line == 2 && options.key_separator.is_none() {
                sniff::warn_of_table(&std::mem::take(&mut first_line), &bytes, &import.warnings);
            }
            if bytes.is_empty() {
                first_empty.get_or_insert(line);
                continue;
            }
            if let Some(empty) = first_empty.take() {
                warn_once!(
                    import.warnings,
                    "Empty lines, such as line {empty}, get no record. --value '' writes an empty one."
                );
            }
            self.value(line, Some(bytes))?;
        }
        Ok(())
    }

    fn dump(&mut self, text: &mut TextReader<'_>) -> Result<(), Error> {
        let mut reader = dump::Reader::new(self.import);
        json_values::read(
            text,
            &mut |line, json| match reader.select(json).map_err(|error| error.at(line))? {
                Some(entry) if !self.skips() => self.emit(line, reader.record(line, entry)),
                _ => Ok(()),
            },
        )?;
        reader.finish()
    }

    fn value(&mut self, line: usize, value: Option<Vec<u8>>) -> Result<(), Error> {
        if self.count == 0 {
            sniff::warn_of_export(value.as_deref().unwrap_or_default(), &self.import.warnings);
        }
        if self.skips() {
            return Ok(());
        }
        if value.is_some() {
            return self.emit(line, self.import.record(line, self.import.schemas.key.as_ref(), value));
        }
        let tombstones = self.import.tombstones(line).map_err(|error| error.at(line))?;
        tombstones.into_iter().try_for_each(|record| self.emit(line, Ok(record)))
    }

    /// Counts a record, and tells whether `--skip` covers it.
    fn skips(&mut self) -> bool {
        self.count += 1;
        self.count <= self.import.plan.options.skip
    }

    fn emit(&mut self, line: usize, record: Result<ProducerRecord, Error>) -> Result<(), Error> {
        let record = record.map_err(|error| error.at(line))?;
        self.import
            .target
            .check(&record, self.import.schemas.registry.as_ref())
            .map_err(|error| error.at(line))?;
        (self.sink)((line, record))
    }

    fn finish(self) -> Result<Format, Error> {
        let skip = self.import.plan.options.skip;
        if skip > self.count {
            let count = text::plural(self.count as usize, "record");
            warn_once!(self.import.warnings, "--skip is {skip}, but the input has only {count}.");
        }
        Ok(self.format)
    }
}
