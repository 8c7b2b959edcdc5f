//! The file formats. A writer keeps a block in memory and the rest in a spool, until its file is closed.

mod avro;
mod compression;
mod parquet;
mod real_types;
mod spool;
mod text;

use std::io::{self, Write};

use connect_api::{Data, Result, Schema};

pub use avro::AvroFormat;
pub use compression::Compression;
pub use parquet::ParquetFormat;
pub use real_types::RealTypes;
pub use spool::Disk;
pub use text::{Json, TextFormat};

use spool::Spool;

pub enum Format {
    Text(TextFormat),
    Avro(AvroFormat),
    Parquet(ParquetFormat),
}

impl Format {
    /// An empty file for values of this schema.
    pub fn open(
        &self,
        schema: Option<&Schema>,
        disk: &Disk,
        real_types: Option<RealTypes>,
    ) -> Result<Box<dyn Writer>> {
        let spool = Spool::new(disk.clone());
        match self {
            Format::Text(format) => Ok(format.open(spool)),
            Format::Avro(format) => format.open(schema, spool),
            Format::Parquet(format) => format.open(schema, spool, real_types),
        }
    }
}

pub trait Writer {
    /// Adds a record in memory, and returns its size. After an error the caller must call `undo`.
    fn push(&mut self, data: &Data) -> Result<usize>;

    /// Takes back the `push` just before it.
    fn undo(&mut self);

    /// The bytes in memory.
    fn memory(&self) -> usize;

    /// The bytes in memory at which `spill` is due.
    fn block_bytes(&self) -> usize {
        256 << 10
    }

    /// Moves what is in memory to the disk.
    fn spill(&mut self) -> Result<()>;

    fn finish(self: Box<Self>) -> Result<Body>;
}

/// The content of a closed file. It is compressed on its way to the store, so open files need no compressor each.
pub struct Body {
    spool: Spool,
    compression: Compression,
}

impl Body {
    pub fn write_to(&self, out: &mut dyn Write) -> io::Result<()> {
        self.compression.stream(out, &|out| self.spool.copy_to(out))
    }
}

pub fn random() -> io::Result<[u8; 16]> {
    let mut bytes = [0; 16];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| io::Error::other("the system gives no random numbers"))?;
    Ok(bytes)
}
