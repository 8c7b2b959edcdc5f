//! The input of `produce`. Lines from standard input are sent as they come. All other input is read twice, first only to
//! check it. So a mistake in a file writes nothing, and the corrected file writes no duplicates.

use std::fs::File;
use std::io::{self, BufRead, IsTerminal, Read};

use record_files::{Error, Format, Import, Input, Numbered, Tombstones};
use tempfile::SpooledTempFile;

use crate::ToolExit;
use crate::lines::Lines;
use crate::options::Parsed;

/// More than this from a pipe goes into a temporary file.
const PIPE_MEMORY_MAX: usize = 8 << 20;
/// A dump shows within this many bytes.
const START_BYTES_MAX: usize = 4096;

pub enum Source {
    StandardInput { may_be_dump: bool },
    File(String),
    Values(Vec<String>),
    Tombstone,
}

type Sink<'a> = &'a mut dyn FnMut(Numbered) -> Result<(), Error>;
type OnChecked<'a> = &'a dyn Fn(Format, Tombstones);

impl Source {
    pub fn new(parsed: &Parsed) -> Result<Source, ToolExit> {
        Ok(match parsed.value("file")? {
            Some(path) if path != "-" => Source::File(path.to_owned()),
            _ if parsed.has("tombstone") => Source::Tombstone,
            _ if parsed.has("value") => {
                Source::Values(parsed.values("value").into_iter().map(String::from).collect())
            }
            _ => Source::StandardInput { may_be_dump: !parsed.has("format") },
        })
    }

    pub fn name(&self) -> &str {
        match self {
            Source::StandardInput { .. } => "standard input",
            Source::File(path) => path,
            Source::Values(_) => "--value",
            Source::Tombstone => "--tombstone",
        }
    }

    /// `on_checked` gets the format and the tombstones between the two passes.
    pub fn read(&self, import: &Import, on_checked: OnChecked<'_>, send: Sink<'_>) -> Result<(), Error> {
        let mut input = match self {
            Source::Tombstone => {
                return twice(
                    &mut |sink| import.read_values(&mut [(1, None)].into_iter(), sink),
                    on_checked,
                    send,
                );
            }
            Source::Values(values) => {
                let numbered = || (1..).zip(values.iter().map(|value| Some(value.clone().into())));
                return twice(&mut |sink| import.read_values(&mut numbered(), sink), on_checked, send);
            }
            Source::File(path) => open(path)?,
            Source::StandardInput { .. } if !import.plan.has_plain_lines() => spool(&mut io::stdin())?,
            Source::StandardInput { may_be_dump } => {
                let mut stdin = io::stdin().lock();
                if stdin.is_terminal() {
                    eprintln!("Type one record a line, and Ctrl-D at the end.");
                }
                let may_be_dump = *may_be_dump && !stdin.is_terminal();
                let start = if may_be_dump { read_start(&mut stdin)? } else { Vec::new() };
                let is_empty = may_be_dump && start.is_empty();
                let mut all = start.as_slice().chain(stdin);
                if !is_empty && record_files::begins_dump(&start) != Some(true) {
                    return import.read_lines(&mut Lines::new(all), send).map(drop);
                }
                spool(&mut all)?
            }
        };
        twice(&mut |sink| import.read_file(&mut *input, sink), on_checked, send)
    }
}

fn twice(
    pass: &mut dyn FnMut(Sink<'_>) -> Result<Format, Error>,
    on_checked: OnChecked<'_>,
    send: Sink<'_>,
) -> Result<(), Error> {
    let mut left = 0_u64;
    let mut tombstones = Tombstones::default();
    let format = pass(&mut |record| {
        left += 1;
        tombstones.note(&record);
        Ok(())
    })?;
    on_checked(format, tombstones);
    let changed = || Error::Input("the file has changed while it was read".to_owned());
    let outcome = pass(&mut |record| {
        left = left.checked_sub(1).ok_or_else(changed)?;
        send(record)
    });
    // A log file may have grown since the check. The import ends with the last record that was checked.
    if left == 0 { Ok(()) } else { outcome.and(Err(changed())) }
}

/// Reads only until it is clear whether the input is a dump, because the next line may be a long time coming.
fn read_start(input: &mut dyn BufRead) -> Result<Vec<u8>, Error> {
    let mut start = Vec::new();
    while record_files::begins_dump(&start).is_none() && start.len() < START_BYTES_MAX {
        let bytes = input.fill_buf().map_err(|error| Error::Input(error.to_string()))?;
        let length = bytes.len();
        if length == 0 {
            break;
        }
        start.extend_from_slice(bytes);
        input.consume(length);
    }
    Ok(start)
}

fn open(path: &str) -> Result<Box<dyn Input>, Error> {
    let mut file = File::open(path).map_err(|error| Error::Input(error.to_string()))?;
    // A shell's `<(command)` names a pipe.
    match file.metadata() {
        Ok(metadata) if metadata.is_file() || metadata.is_dir() => Ok(Box::new(file)),
        _ => spool(&mut file),
    }
}

fn spool(pipe: &mut dyn Read) -> Result<Box<dyn Input>, Error> {
    let mut copy = SpooledTempFile::new(PIPE_MEMORY_MAX);
    io::copy(pipe, &mut copy).map_err(|error| {
        Error::Input(format!("cannot copy it into a temporary file: {error}. Set TMPDIR, or give a --file"))
    })?;
    Ok(Box::new(copy))
}
