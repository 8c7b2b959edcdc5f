//! Finds what a cleanly closed log has lost, without opening or changing it. A broker needs that before it registers, when
//! it does not know the topic's configs yet. The result must agree with `Log::open`.

use std::io::ErrorKind;

use platform::OpenMode;
use types::Offset;

use super::damaged_tail::Tail;
use super::open::names;
use super::recover::last_indexed_batch;
use crate::error::{AtPath, Result};
use crate::manifest::{Manifest, Name};
use crate::names::{LOG, parse_segment_file};
use crate::segment::{Cursor, Folder, OffsetIndex, Scan, Window};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The closed segment with this base offset is gone or cut off.
    Segment(Offset),
    /// The log ends at this offset, which is too early.
    End(Offset),
}

pub(crate) fn find_loss(
    folder: &Folder,
    start_offset: Offset,
    recovery_point: Offset,
) -> Result<Option<Loss>> {
    let names = names(folder)?;
    let mut expected_end = recovery_point;
    if let Some(manifest) = Manifest::read(&*folder.file_system, &folder.path, Name::among(&names))? {
        expected_end = manifest.expected_end(recovery_point);
        for listed in manifest.segments_below(Name::NO_LIMIT).filter(|listed| listed.size > 0) {
            let path = folder.file_path(listed.base, LOG);
            let size = match folder.file_system.file_size(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => 0,
                size => size.at_path(|| path)?,
            };
            if size < listed.size.into() {
                return Ok(Some(Loss::Segment(listed.base)));
            }
        }
    }
    // A log that ends before its start offset is opened at that offset.
    let end = closed_end_offset(folder, &names, expected_end)?;
    Ok(end.filter(|end| start_offset.max(*end) < expected_end).map(Loss::End))
}

/// Returns `None` if the log ends with messages of an old format.
fn closed_end_offset(folder: &Folder, names: &[String], synced_offset: Offset) -> Result<Option<Offset>> {
    let Some(base) = names.iter().filter_map(|name| parse_segment_file(name, LOG)).max() else {
        return Ok(Some(Offset::ZERO));
    };
    let path = || folder.file_path(base, LOG);
    let size = folder.file_system.file_size(&path()).at_path(path)?;
    if size == 0 {
        return Ok(Some(base));
    }
    let file = folder.open(base, LOG, OpenMode::Read)?;
    let mut window = Window::for_headers();
    let mut scan = Scan { file: &file, window: &mut window, end: size, verify: false };
    let indexed = last_indexed_batch(folder, base, &mut OffsetIndex::unread(base), &mut scan)?;
    let (offset, position) = indexed.unwrap_or((base, 0));
    let start = Cursor { offset, position };
    let size = u32::try_from(size).unwrap_or(u32::MAX);
    let tail = Tail { folder, file, base, start, size, synced_offset, next_base: None };
    let damage = tail.damage_of_closed_log()?;
    let last_part = damage.holes.last().map_or(start, |hole| hole.end);
    Ok(tail.end_of_headers(last_part, damage.size)?.map(|end| end.offset))
}
