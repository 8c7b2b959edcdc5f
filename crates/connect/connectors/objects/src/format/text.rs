//! Files of records between separators: JSON lines, raw bytes, and Aiven's CSV and JSON array.

use std::cell::RefCell;
use std::rc::Rc;

use connect_api::{Data, Error, Result, Value};
use connect_converters::JsonConverter;

use super::{Body, Compression, Spool, Writer};

/// Kafka's JSON without the schema.
#[derive(Clone)]
pub struct Json(Rc<RefCell<JsonConverter>>);

impl Json {
    pub fn new(decimal_format: &str) -> Result<Json> {
        let pairs = [
            ("schemas.enable", "false"),
            ("decimal.format", decimal_format),
            ("converter.type", "value"),
            ("replace.null.with.default", "false"),
        ];
        let properties = pairs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        let converter = JsonConverter::new(&JsonConverter::config_def().parse(&properties)?)?;
        Ok(Json(Rc::new(RefCell::new(converter))))
    }

    pub fn write(&self, data: &Data, out: &mut Vec<u8>) -> Result<()> {
        let mut converter = self.0.borrow_mut();
        let json = if data.value.is_null() { None } else { converter.to_json(data)? };
        out.extend_from_slice(json.unwrap_or(b"null"));
        Ok(())
    }
}

#[derive(Clone)]
pub struct TextFormat {
    /// Without it, values are bytes or text and are written as they are.
    pub json: Option<Json>,
    pub start: &'static str,
    pub separator: Rc<str>,
    pub end: Rc<str>,
    pub compression: Compression,
}

impl TextFormat {
    /// Whether a reader of the file would take the value for several records.
    pub fn would_split(&self, value: &Value) -> bool {
        let bytes = match (&self.json, value) {
            (None, Value::Bytes(bytes)) => bytes,
            (None, Value::String(text)) => text.as_bytes_ref(),
            _ => return false,
        };
        let separator = self.separator.as_bytes();
        let bytes = bytes.strip_suffix(separator).unwrap_or(bytes);
        // The search for one byte is much faster.
        separator.first().is_some_and(|first| bytes.contains(first))
            && bytes.windows(separator.len()).any(|window| window == separator)
    }

    pub(super) fn open(&self, mut spool: Spool) -> Box<dyn Writer> {
        spool.tail.extend_from_slice(self.start.as_bytes());
        Box::new(TextWriter { format: self.clone(), spool, records: 0, mark: 0 })
    }
}

struct TextWriter {
    format: TextFormat,
    spool: Spool,
    records: u64,
    /// Where the last record starts in the tail.
    mark: usize,
}

impl Writer for TextWriter {
    fn push(&mut self, data: &Data) -> Result<usize> {
        let out = &mut self.spool.tail;
        (self.mark, self.records) = (out.len(), self.records + 1);
        if self.records > 1 {
            out.extend_from_slice(self.format.separator.as_bytes());
        }
        match (&self.format.json, &data.value) {
            (Some(json), _) => json.write(data, out)?,
            (None, Value::Bytes(bytes)) => out.extend_from_slice(bytes),
            (None, Value::String(text)) => out.extend_from_slice(text.as_bytes()),
            (None, _) => {
                return Err(Error::data(
                    "ByteArrayFormat needs bytes or text. Use ByteArrayConverter, or another format.",
                ));
            }
        }
        Ok(out.len() - self.mark)
    }

    fn undo(&mut self) {
        self.spool.tail.truncate(self.mark);
        self.records -= 1;
    }

    fn memory(&self) -> usize {
        self.spool.tail.len()
    }

    fn spill(&mut self) -> Result<()> {
        Ok(self.spool.spill()?)
    }

    fn finish(mut self: Box<Self>) -> Result<Body> {
        self.spool.tail.extend_from_slice(self.format.end.as_bytes());
        Ok(Body { spool: self.spool, compression: self.format.compression })
    }
}
