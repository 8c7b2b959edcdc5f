//! kafka-dump-log: prints the contents of files in a log directory, line by line as Kafka's tool does.

mod decoder;
mod index;
mod log;

use std::path::Path;
use std::process::ExitCode;

use crate::ToolExit;
use crate::options::{CommandLine, OptionDefinition, Parsed, flag, integer, text};
use crate::output::say;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "dump-log",
    about: "This tool helps to parse a log file and dump its contents to the console, useful for debugging a seemingly \
            corrupt log segment.",
    options: OPTIONS,
    examples: &[
        "--files /var/lib/kafka/events-0/00000000000000000000.log --print-data-log",
        "--files /var/lib/kafka/events-0/00000000000000000000.index,/var/lib/kafka/events-0/00000000000000000000.timeindex",
        "--files /var/lib/kafka/__cluster_metadata-0/00000000000000000000.log --cluster-metadata-decoder",
    ],
};

const OPTIONS: &[OptionDefinition] = &[
    text(
        "files",
        "file,…",
        "Required. Files of the log directory: .log, .index, .timeindex, .txnindex, .snapshot, .checkpoint.",
    ),
    flag("print-data-log", "Also prints the records."),
    flag("deep-iteration", "Prints each record, not only each batch."),
    flag("skip-record-metadata", "Prints only the keys and values of records, and skips control records."),
    integer("max-message-size", "size", "Maximum size of a batch that an .index file points to.")
        .default_value("5242880"),
    integer("max-bytes", "size", "Maximum bytes to read from each .log file.").default_value("2147483647"),
    flag("index-sanity-check", "Only checks the size of an index file."),
    flag("verify-index-only", "Only compares an index with its log."),
    text("value-decoder-class", "class", "Not supported: values are shown as text.").optional(),
    text("key-decoder-class", "class", "Not supported: keys are shown as text.").optional(),
    flag("offsets-decoder", "Decodes records of __consumer_offsets."),
    flag("transaction-log-decoder", "Decodes records of __transaction_state."),
    flag("cluster-metadata-decoder", "Decodes records of __cluster_metadata."),
    flag("remote-log-metadata-decoder", "Decodes records of __remote_log_metadata."),
    flag("share-group-state-decoder", "Decodes records of __share_group_state."),
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let files = parsed.required("files")?;
    let classes = ["value-decoder-class", "key-decoder-class"].map(|option| parsed.first(option));
    let unknown = classes.into_iter().flatten().find(|class| !class.ends_with("StringDecoder"));
    let decoder = decoder::Decoder::from_options(parsed);
    for file in files.split(',') {
        say!("Dumping {file}");
        let path = Path::new(file);
        if unknown.is_some() {
            return Err(ToolExit::error("java.lang.RuntimeException: Failed to load decoder class"));
        }
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("log" | "checkpoint") => log::dump(path, parsed, decoder.as_ref())?,
            Some("index") => index::offsets(path, parsed)?,
            Some("timeindex") => index::times(path, parsed)?,
            Some("snapshot") => index::producers(path)?,
            Some("txnindex") => index::transactions(path)?,
            _ => {
                crate::tool_exit::note_failure();
                eprintln!("Ignoring unknown file {file}");
            }
        }
    }
    Ok(())
}

/// Reads at most `max` bytes of a file.
fn read(path: &Path, max: u64) -> Result<Vec<u8>, ToolExit> {
    use std::io::Read;
    let mut bytes = Vec::new();
    let outcome = std::fs::File::open(path).and_then(|file| file.take(max).read_to_end(&mut bytes));
    outcome.map(|_| bytes).map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => {
            ToolExit::error(format!("java.nio.file.NoSuchFileException: {}", path.display()))
        }
        _ => ToolExit::error(format!("{}: {error}", path.display())),
    })
}

/// The offset in a file's name.
fn base_offset(path: &Path) -> i64 {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let digits: String = name.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().unwrap_or(0)
}
