//! The kinds of download, and how their bytes are decoded.

use std::ops::Range;
use std::sync::Arc;

use records::crc32c;
use storage::{AbortedTransaction, ProducerState, decode_snapshot, parse_epochs};
use types::{LeaderEpoch, Offset};

use super::block::{Block, Edges};
use super::indexes::{BlockTable, TimeTable};
use crate::layout::Manifest;
use crate::store::Body;

/// A part of a remote segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Manifest,
    Blocks,
    Times,
    Aborts,
    Producers,
    Epochs,
    Block(usize),
}

#[derive(Debug)]
pub(super) enum Content {
    Manifest(Arc<Manifest>),
    Blocks(BlockTable),
    Times(TimeTable),
    Aborts(Vec<AbortedTransaction>),
    Producers(ProducerState),
    Epochs(Vec<(LeaderEpoch, Offset)>),
    Block(Block),
}

/// What is needed to decode a download.
#[derive(Clone, Debug)]
pub(super) struct Shape {
    pub offsets: Range<Offset>,
    pub segment_size: u32,
    /// The wanted bytes within the download. A compressed object gives whole chunks, which begin earlier.
    pub wanted: Option<Range<u64>>,
    /// The checksum of the wanted bytes, if the manifest has one.
    pub crc: Option<u32>,
    pub edges: Edges,
}

impl Content {
    pub fn decode(part: Part, shape: &Shape, body: Body, block_bytes: u32) -> Result<Content, String> {
        let mut bytes = body.bytes.clone();
        if let Some(wanted) = &shape.wanted {
            if wanted.end > bytes.len() as u64 {
                return Err("it is shorter than its manifest says".to_owned());
            }
            bytes = bytes.slice(wanted.start as usize..wanted.end as usize);
        }
        if shape.crc.is_some_and(|crc| crc != crc32c(&bytes)) {
            return Err("an index has a wrong CRC".to_owned());
        }
        let base = shape.offsets.start;
        Ok(match part {
            Part::Manifest => {
                let manifest = Manifest::decode(&bytes).map_err(|error| error.to_string())?;
                if manifest.log_size() != u64::from(shape.segment_size) {
                    return Err(format!("it gives another size than {} bytes", shape.segment_size));
                }
                Content::Manifest(Arc::new(manifest))
            }
            Part::Blocks => Content::Blocks(BlockTable::new(&bytes, base, shape.segment_size, block_bytes)),
            Part::Times => Content::Times(TimeTable::new(&bytes, base)),
            Part::Aborts => Content::Aborts(
                AbortedTransaction::decode_all(&bytes).ok_or("its transaction index is damaged")?,
            ),
            Part::Producers => {
                let entries = decode_snapshot(&bytes).ok_or("its producer snapshot is damaged")?;
                Content::Producers(ProducerState::new(entries, 0, i64::MAX))
            }
            Part::Epochs => Content::Epochs(parse_epochs(&bytes)?),
            Part::Block(_) => {
                let has_valid_crcs = body.has_valid_crcs && bytes.len() == body.bytes.len();
                Content::Block(Block::new(bytes, shape.offsets.clone(), shape.edges, has_valid_crcs)?)
            }
        })
    }

    /// About how much memory the content keeps, if it was decoded from `downloaded` bytes.
    pub fn memory_size(&self, downloaded: usize) -> usize {
        match self {
            Content::Manifest(manifest) => manifest.memory_size(),
            Content::Blocks(table) => table.memory_size(),
            Content::Times(table) => table.memory_size(),
            Content::Aborts(_) | Content::Producers(_) | Content::Epochs(_) | Content::Block(_) => downloaded,
        }
    }
}
