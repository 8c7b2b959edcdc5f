//! Avro's object container file: a header with the schema, then compressed blocks of records.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::HashMap;
use std::io::{self, Write};
use std::rc::Rc;

use connect_api::{Data, Result, Schema};
use connect_converters::avro::{Avro, Settings};
use flate2::write::DeflateEncoder;

use super::{Body, Compression, Spool, Writer, random};

const SCHEMAS_MAX: usize = 100;

pub struct AvroFormat {
    settings: Settings,
    codec: Rc<str>,
    /// Of the whole file, beside the codec of its blocks.
    compression: Compression,
    schemas: RefCell<HashMap<Option<Schema>, Rc<Avro>>>,
}

impl AvroFormat {
    pub const CODECS: &[&str] = &["null", "deflate", "snappy", "zstandard"];

    pub fn new(settings: Settings, codec: &str, compression: Compression) -> AvroFormat {
        // Query engines read these files, and refuse other decimals. A null in a nullable column is a value of its own.
        let settings = Settings { has_standard_decimals: true, replaces_null: false, ..settings };
        AvroFormat { settings, codec: codec.into(), compression, schemas: RefCell::default() }
    }

    fn translate(&self, schema: Option<&Schema>) -> Result<Rc<Avro>> {
        let mut schemas = self.schemas.borrow_mut();
        if let Some(avro) = schemas.get(&schema.cloned()) {
            return Ok(Rc::clone(avro));
        }
        if schemas.len() >= SCHEMAS_MAX {
            schemas.clear();
        }
        // No value in a file is null, and query engines need a record at the top, not a union.
        let required = schema.map(|schema| match schema.kind() {
            connect_api::Type::Struct => schema.to_builder().optional_if(false).build(),
            _ => schema.clone(),
        });
        let avro = Rc::new(Avro::from_connect(required.as_ref(), self.settings)?);
        schemas.insert(schema.cloned(), Rc::clone(&avro));
        Ok(avro)
    }

    pub(super) fn open(&self, schema: Option<&Schema>, mut spool: Spool) -> Result<Box<dyn Writer>> {
        let (avro, sync) = (self.translate(schema)?, random()?);
        let out = &mut spool.tail;
        out.extend_from_slice(b"Obj\x01");
        write_long(2, out);
        for text in ["avro.schema", avro.text(), "avro.codec", &self.codec] {
            write_bytes(text.as_bytes(), out);
        }
        write_long(0, out);
        out.extend_from_slice(&sync);
        let (codec, compression) = (Rc::clone(&self.codec), self.compression);
        Ok(Box::new(AvroWriter {
            avro,
            codec,
            compression,
            sync,
            spool,
            block: Vec::new(),
            records: 0,
            mark: 0,
        }))
    }
}

/// A length or a count, in zigzag encoding.
fn write_long(number: usize, out: &mut Vec<u8>) {
    let mut rest = (number as u64) << 1;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_long(bytes.len(), out);
    out.extend_from_slice(bytes);
}

fn compress<'a>(codec: &str, block: &'a [u8]) -> io::Result<Cow<'a, [u8]>> {
    Ok(Cow::Owned(match codec {
        "deflate" => {
            let mut encoder = DeflateEncoder::new(Vec::new(), flate2::Compression::default());
            encoder.write_all(block)?;
            encoder.finish()?
        }
        "snappy" => {
            let mut checksum = flate2::Crc::new();
            checksum.update(block);
            [&snap::raw::Encoder::new().compress_vec(block)?[..], &checksum.sum().to_be_bytes()].concat()
        }
        "zstandard" => zstd::bulk::compress(block, 0)?,
        _ => return Ok(Cow::Borrowed(block)),
    }))
}

struct AvroWriter {
    avro: Rc<Avro>,
    codec: Rc<str>,
    compression: Compression,
    sync: [u8; 16],
    spool: Spool,
    block: Vec<u8>,
    /// In the block.
    records: usize,
    /// Where the last record starts in the block.
    mark: usize,
}

impl AvroWriter {
    fn end_block(&mut self) -> io::Result<()> {
        if self.records > 0 {
            let out = &mut self.spool.tail;
            write_long(std::mem::take(&mut self.records), out);
            write_bytes(&compress(&self.codec, &std::mem::take(&mut self.block))?, out);
            out.extend_from_slice(&self.sync);
        }
        Ok(())
    }
}

impl Writer for AvroWriter {
    fn push(&mut self, data: &Data) -> Result<usize> {
        (self.mark, self.records) = (self.block.len(), self.records + 1);
        self.avro.encode(&data.value, &mut self.block)?;
        Ok(self.block.len() - self.mark)
    }

    fn undo(&mut self) {
        self.block.truncate(self.mark);
        self.records -= 1;
    }

    fn memory(&self) -> usize {
        self.block.len() + self.spool.tail.len()
    }

    fn spill(&mut self) -> Result<()> {
        Ok(self.end_block().and_then(|()| self.spool.spill())?)
    }

    fn finish(mut self: Box<Self>) -> Result<Body> {
        self.end_block()?;
        Ok(Body { spool: self.spool, compression: self.compression })
    }
}
