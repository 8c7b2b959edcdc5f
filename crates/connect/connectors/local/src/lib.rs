//! The connectors that need no other system. `docs/connect/connectors.md` describes them.

mod datagen;
mod encoding;
mod file;
mod head;
mod idle;
mod lines;
mod syslog;
mod tail;

use std::io::Read;

use connect_api::{Error, Plugins, Result};

pub use datagen::DatagenSource;
pub use file::{FileSink, FileSource};
pub use syslog::SyslogSource;
pub use tail::TailSource;

/// Adds all connectors of this crate to a catalog.
pub fn register(plugins: &mut Plugins) {
    plugins.add_source::<FileSource>();
    plugins.add_sink::<FileSink>();
    plugins.add_source::<DatagenSource>();
    plugins.add_source::<SyslogSource>();
    plugins.add_source::<TailSource>();
}

/// Reads the small text file that the key `key` names.
fn read_text(key: &str, path: &str) -> Result<String> {
    const BYTES_MAX: usize = 16 << 20;
    let failed =
        |why: &dyn std::fmt::Display| Error::config(format_args!("cannot read {key} '{path}': {why}"));
    let mut bytes = Vec::new();
    if !std::fs::metadata(path).map_err(|why| failed(&why))?.is_file() {
        return Err(failed(&"it is not a file"));
    }
    let read =
        std::fs::File::open(path).and_then(|file| file.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    if read.map_err(|why| failed(&why))? > BYTES_MAX {
        return Err(failed(&"it is larger than 16 MiB"));
    }
    text::decode(&bytes).map_err(|why| failed(&why))
}

#[cfg(test)]
mod fuzz;
