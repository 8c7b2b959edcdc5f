//! Parquet files. Records are cut into columns as they come, and a row group is written when the columns are large.

mod columns;
mod schema;

use std::sync::Arc;

use connect_api::{Data, Error, Result, Schema, SchemaBuilder, Type};
use parquet::basic::{Compression as Codec, GzipLevel, ZstdLevel};
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;

use super::{Body, Compression, RealTypes, Spool, Writer};
use columns::Columns;

const ROW_GROUP_BYTES: usize = 32 << 20;

pub struct ParquetFormat {
    pub codec: Compression,
    /// The name of the only column, for data that is not a struct.
    pub column: &'static str,
    /// Whether a struct goes into that column too.
    pub wraps_structs: bool,
}

impl ParquetFormat {
    pub(super) fn open(
        &self,
        schema: Option<&Schema>,
        spool: Spool,
        real_types: Option<RealTypes>,
    ) -> Result<Box<dyn Writer>> {
        let schema = schema.ok_or_else(|| {
            Error::data("Parquet needs records with a schema. Use a converter that gives one, or write JSON.")
        })?;
        let is_wrapped = self.wraps_structs || schema.kind() != Type::Struct;
        let root = match is_wrapped {
            true => SchemaBuilder::structure().field(self.column, schema.clone()).build(),
            false => schema.clone(),
        };
        let (message, fields) = schema::translate(&root, real_types)?;
        let codec = match self.codec {
            Compression::None => Codec::UNCOMPRESSED,
            Compression::Gzip(_) => Codec::GZIP(GzipLevel::default()),
            Compression::Snappy => Codec::SNAPPY,
            Compression::Zstd => Codec::ZSTD(ZstdLevel::default()),
        };
        let properties = Arc::new(WriterProperties::builder().set_compression(codec).build());
        let file = SerializedFileWriter::new(spool, message, properties).map_err(Error::data)?;
        let columns = Columns::new(file.schema_descr().num_columns());
        Ok(Box::new(ParquetWriter { file, fields, is_wrapped, columns }))
    }
}

struct ParquetWriter {
    file: SerializedFileWriter<Spool>,
    fields: Vec<schema::Node>,
    is_wrapped: bool,
    columns: Columns,
}

impl ParquetWriter {
    fn end_row_group(&mut self) -> Result<(), ParquetError> {
        if self.columns.bytes() > 0 {
            let mut group = self.file.next_row_group()?;
            self.columns.drain_into(&mut group)?;
            group.close()?;
        }
        Ok(())
    }
}

impl Writer for ParquetWriter {
    fn push(&mut self, data: &Data) -> Result<usize> {
        let before = self.columns.mark();
        let values = match data.value.as_struct() {
            Some(value) if !self.is_wrapped => value.values(),
            _ => std::slice::from_ref(&data.value),
        };
        self.columns.add_row(&self.fields, values)?;
        Ok(self.columns.bytes() - before)
    }

    fn undo(&mut self) {
        self.columns.undo();
    }

    fn memory(&self) -> usize {
        self.columns.bytes()
    }

    fn block_bytes(&self) -> usize {
        ROW_GROUP_BYTES
    }

    fn spill(&mut self) -> Result<()> {
        self.end_row_group().map_err(Error::failed)?;
        self.file.flush()?;
        Ok(self.file.inner_mut().spill()?)
    }

    fn finish(mut self: Box<Self>) -> Result<Body> {
        self.end_row_group().map_err(Error::failed)?;
        Ok(Body { spool: self.file.into_inner().map_err(Error::failed)?, compression: Compression::None })
    }
}
