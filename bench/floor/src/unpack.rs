//! The floor of compressed batches: checks their CRC, decompresses them, and writes them to a file.

use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::net::TcpStream;

use anyhow::{Context, Result, bail};
use crc_fast::{CrcAlgorithm, checksum};

const BATCH_HEADER: usize = 61;
/// The frame's header, and the size of its only block.
const LZ4_HEADER: usize = 7 + 4;

/// Each frame has whole batches, and gets an empty frame in response.
pub fn unpack(mut connection: TcpStream, file: &str) -> Result<()> {
    let mut file = OpenOptions::new().create(true).append(true).open(file)?;
    let mut zstd = zstd::bulk::Decompressor::new()?;
    let mut input = vec![0; 1 << 20];
    let mut output = vec![0; 1 << 20];
    let mut head = [0; 4];
    while connection.read_exact(&mut head).is_ok() {
        let frame = input.get_mut(..u32::from_be_bytes(head) as usize).context("the frame is too large")?;
        connection.read_exact(frame)?;
        let mut rest = &*frame;
        while !rest.is_empty() {
            let size = 12 + u32::from_be_bytes(rest[8..12].try_into()?) as usize;
            let batch;
            (batch, rest) = rest.split_at(size);
            if checksum(CrcAlgorithm::Crc32Iscsi, &batch[21..])
                != u64::from(u32::from_be_bytes(batch[17..21].try_into()?))
            {
                bail!("a batch has the wrong CRC");
            }
            let packed = &batch[BATCH_HEADER..];
            match batch[22] & 7 {
                3 => {
                    let size = u32::from_le_bytes(packed[LZ4_HEADER - 4..LZ4_HEADER].try_into()?) as usize;
                    lz4::block::decompress_to_buffer(
                        &packed[LZ4_HEADER..][..size],
                        Some(1 << 20),
                        &mut output,
                    )?
                }
                4 => zstd.decompress_to_buffer(packed, output.as_mut_slice())?,
                other => bail!("the codec {other} is neither lz4 nor zstd"),
            };
            file.write_all(batch)?;
        }
        connection.write_all(&[0; 4])?;
    }
    Ok(())
}
