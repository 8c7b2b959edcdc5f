//! Prints the selected records as lines of text, of JSON or of a dump, or counts them.

use std::io::{self, BufWriter, ErrorKind, IsTerminal, Stdout, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use client::ConsumerRecord;
use record_files::dump;
use record_view::{Decoder, Place, Record};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde_json::{Value, json};

use super::counts::Counter;
use super::view::{Content, View};
use crate::ToolExit;
use crate::options::Parsed;
use crate::output;

enum Output {
    Records,
    Dump(dump::Writer),
    Counts(Counter),
}

pub struct Printer {
    pub view: View,
    output: Output,
    out: BufWriter<Stdout>,
    is_terminal: bool,
    as_json: bool,
    with_keys: bool,
    with_headers: bool,
    records_left: u64,
}

impl Printer {
    pub fn new(parsed: &Parsed, view: View) -> Result<Printer, ToolExit> {
        let format = parsed.value("format")?.unwrap_or("text");
        let is_count = ["count", "group-by", "bucket"].iter().any(|name| parsed.has(name));
        let output = match format {
            "text" | "json" if is_count => Output::Counts(Counter::new(parsed)?),
            "text" | "json" => Output::Records,
            "dump" if is_count => return Err(ToolExit::error("A count has the formats text and json.")),
            "dump" => Output::Dump(dump::Writer::default()),
            _ => {
                return Err(ToolExit::error(
                    "--format takes text, json or dump. For more in a text line, use --keys or --headers.",
                ));
            }
        };
        Ok(Printer {
            view,
            output,
            out: BufWriter::with_capacity(64 << 10, io::stdout()),
            is_terminal: io::stdout().is_terminal(),
            as_json: parsed.has("json") || format == "json",
            with_keys: ["keys", "key-format", "key-schema", "key-subject"]
                .iter()
                .any(|name| parsed.has(name)),
            with_headers: parsed.has("headers"),
            records_left: parsed.number("max")?.unwrap_or(u64::MAX),
        })
    }

    /// Returns whether more records are wanted.
    pub fn print(&mut self, records: Vec<ConsumerRecord>) -> Result<bool, ToolExit> {
        self.print_some(&records, false).1?;
        Ok(self.wants_more())
    }

    pub fn wants_more(&self) -> bool {
        self.records_left > 0
    }

    pub fn wants_only_one(&self) -> bool {
        self.records_left == 1
    }

    /// Also returns how many records from the start are certainly written or filtered out. With `holds_last`, it stops
    /// before the last record of `--max`.
    pub fn print_some(
        &mut self,
        records: &[ConsumerRecord],
        holds_last: bool,
    ) -> (usize, Result<(), ToolExit>) {
        let mut done = 0;
        let mut outcome = Ok(());
        for record in records {
            if !self.wants_more() || holds_last && self.wants_only_one() {
                break;
            }
            outcome = self.take_if_selected(record);
            if outcome.is_err() {
                break;
            }
            done += 1;
        }
        match self.out.flush() {
            Ok(()) => (done, outcome),
            Err(error) => (0, outcome.and(Err(cannot_write(error)))),
        }
    }

    fn take_if_selected(&mut self, record: &ConsumerRecord) -> Result<(), ToolExit> {
        if self.view.selects(record)? {
            self.take(record)?;
            self.records_left -= 1;
        }
        Ok(())
    }

    /// Ends the output. A read that has failed or was interrupted prints no count.
    pub fn finish(mut self, outcome: Result<(), ToolExit>) -> Result<(), ToolExit> {
        self.view.warn_of_missing_fields();
        self.out.flush().map_err(cannot_write).and(outcome)?;
        if let Output::Counts(counter) = &self.output {
            counter.print(self.as_json);
        }
        Ok(())
    }

    fn take(&mut self, record: &ConsumerRecord) -> Result<(), ToolExit> {
        let decoder = self.view.decoder(&record.topic);
        match &mut self.output {
            Output::Records => self.write_record(record, &decoder),
            Output::Dump(writer) => {
                let mut line = Vec::new();
                writer.write(&decoder.for_dump(&Record::of_consumer(record)), &mut line);
                self.view.report(record, &decoder)?;
                self.out.write_all(&line).map_err(cannot_write)
            }
            Output::Counts(counter) => {
                counter.counts.add(Record::of_consumer(record), &decoder).map_err(ToolExit::error)?;
                self.view.report(record, &decoder)
            }
        }
    }

    fn write_record(&mut self, record: &ConsumerRecord, decoder: &Decoder) -> Result<(), ToolExit> {
        let [of_key, of_value] = Record::of_consumer(record).places();
        let key = match self.as_json || self.with_keys {
            true => self.view.content(record, decoder, record.key.as_deref(), of_key),
            false => Content::Null,
        };
        let value = self.view.content(record, decoder, record.value.as_deref(), of_value);
        let mut headers = Vec::new();
        if self.as_json || self.with_headers {
            for header in &record.headers {
                let content = self.view.content(record, decoder, header.value.as_deref(), Place::Header);
                headers.push((header.key.as_str(), content));
            }
        }
        self.view.report(record, decoder)?;
        // A pipe gets only what the flags ask for.
        if self.is_terminal && !self.as_json && !self.view.topics.is_single() {
            self.write(&Content::Bytes(record.topic.as_bytes()), "\t").map_err(cannot_write)?;
        }
        let written = match self.as_json {
            true => writeln!(self.out, "{}", json_line(record, &headers, &key, &value)),
            false => self.write_text(&headers, &key, &value),
        };
        written.map_err(cannot_write)
    }

    fn write_text(
        &mut self,
        headers: &[(&str, Content<'_>)],
        key: &Content<'_>,
        value: &Content<'_>,
    ) -> io::Result<()> {
        if self.with_headers {
            for (index, (name, content)) in headers.iter().enumerate() {
                self.out.write_all(if index > 0 { b"," } else { b"" })?;
                self.write(&Content::Bytes(name.as_bytes()), "=")?;
                self.write(content, "")?;
            }
            self.out.write_all(b"\t")?;
        }
        if self.with_keys {
            self.write(key, "\t")?;
        }
        self.write(value, "\n")
    }

    fn write(&mut self, content: &Content<'_>, end: &str) -> io::Result<()> {
        let bytes = content.bytes();
        if !self.is_terminal {
            self.out.write_all(bytes)?;
            return self.out.write_all(end.as_bytes());
        }
        // A terminal would obey the control characters in a record.
        for character in String::from_utf8_lossy(bytes).chars() {
            match character.is_control() && !matches!(character, '\n' | '\t') {
                true => write!(self.out, "{}", character.escape_default())?,
                false => write!(self.out, "{character}")?,
            }
        }
        self.out.write_all(end.as_bytes())
    }
}

/// Fails if the reader of the pipe or the socket has gone.
pub fn check_output() -> Result<(), ToolExit> {
    if output_events().intersects(PollFlags::ERR | PollFlags::HUP) {
        return Err(cannot_write(ErrorKind::BrokenPipe.into()));
    }
    Ok(())
}

pub fn output_events() -> PollFlags {
    let out = io::stdout();
    let mut polled = [PollFd::new(&out, PollFlags::OUT)];
    poll(&mut polled, Some(&Timespec::default())).map_or(PollFlags::empty(), |_| polled[0].revents())
}

fn cannot_write(error: io::Error) -> ToolExit {
    match error.kind() {
        // The reader has seen enough, as with `| head`.
        ErrorKind::BrokenPipe => ToolExit::Code(output::SIGPIPE_EXIT_CODE),
        _ => ToolExit::error(format!("Cannot write to standard output: {error}")),
    }
}

fn json_line(
    record: &ConsumerRecord,
    headers: &[(&str, Content<'_>)],
    key: &Content<'_>,
    value: &Content<'_>,
) -> String {
    let header = |(name, content): &(&str, Content<'_>)| {
        format!("{{\"name\":{},{}}}", json!(name), member("value", content))
    };
    format!(
        "{{\"topic\":{},\"partition\":{},\"offset\":{},\"timestamp\":{},{},{},\"headers\":[{}]}}",
        json!(&*record.topic),
        record.partition,
        record.offset,
        record.timestamp,
        member("key", key),
        member("value", value),
        headers.iter().map(header).collect::<Vec<_>>().join(",")
    )
}

/// Bytes that are not UTF-8 get a field of another name, so that no program takes their base64 for the text.
fn member(name: &str, content: &Content<'_>) -> String {
    match content {
        Content::Null => format!("\"{name}\":null"),
        Content::Text(text) => format!("\"{name}\":{}", json!(text)),
        Content::Json(json) => format!("\"{name}\":{json}"),
        Content::Bytes(bytes) => match std::str::from_utf8(bytes) {
            Ok(text) => format!("\"{name}\":{}", Value::from(text)),
            Err(_) => format!("\"{name}_base64\":\"{}\"", BASE64_STANDARD.encode(bytes)),
        },
    }
}
