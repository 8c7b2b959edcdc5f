//! The open files of one topic partition. Together they hold a range of offsets without a gap, so one offset says how
//! far the store is once they are committed.

use std::borrow::Cow;
use std::collections::BTreeMap;

use connect_api::{Data, Result, Schema};

use crate::format::{Disk, RealTypes, Writer};
use crate::ledger::Target;
use crate::names::{Clock, Template};
use crate::plan::{Output, Plan};
use crate::store::Finished;

/// A record that is ready to be written.
pub struct Entry<'a> {
    /// The name of its file, without the offset and the suffix.
    pub place: &'a str,
    pub names: &'a Template,
    pub outputs: &'a [Output],
    /// One for each output.
    pub rows: &'a [Cow<'a, Data>],
    pub offset: i64,
    pub time_ms: i64,
}

struct File {
    name: String,
    suffix: String,
    schema: Option<Schema>,
    writer: Box<dyn Writer>,
}

/// The files for the values, keys and headers of the same records.
struct Group {
    files: Vec<File>,
    first_offset: i64,
    last_offset: i64,
    records: u64,
    has_offset_in_name: bool,
}

pub struct Batch {
    groups: BTreeMap<String, Group>,
    disk: Disk,
    real_types: Option<RealTypes>,
    pub first_offset: i64,
    first_ms: i64,
    newest_ms: i64,
    /// By the wall clock.
    pub closes_at_ms: i64,
    records: u64,
    file_records: u64,
    bytes: u64,
}

impl Batch {
    pub fn new(plan: &Plan, first: &Entry, real_types: Option<RealTypes>, now_ms: i64) -> Result<Batch> {
        let scheduled = plan.rotation.schedule.as_ref().map(|schedule| schedule.next(now_ms)).transpose()?;
        let span = plan.rotation.span_ms.filter(|_| matches!(plan.clock, Clock::Wall));
        let ages = span.into_iter().chain(plan.rotation.age_ms_max);
        let ends = scheduled.into_iter().chain(ages.map(|age| now_ms.saturating_add(age)));
        Ok(Batch {
            groups: BTreeMap::new(),
            disk: Disk::default(),
            real_types,
            first_offset: first.offset,
            first_ms: first.time_ms,
            newest_ms: first.time_ms,
            closes_at_ms: ends.min().unwrap_or(i64::MAX),
            records: 0,
            file_records: 0,
            bytes: 0,
        })
    }

    pub fn first_ms(&self) -> i64 {
        self.first_ms
    }

    pub fn is_empty(&self) -> bool {
        self.records == 0
    }

    /// Whether the files must be closed before this record. A late record never closes them: it gets one more file.
    pub fn ends_before(&self, plan: &Plan, entry: &Entry) -> bool {
        let rotation = &plan.rotation;
        if rotation.span_ms.is_some_and(|span| entry.time_ms.saturating_sub(self.first_ms) >= span) {
            return true;
        }
        match self.groups.get(entry.place) {
            Some(group) => {
                // Tombstones and records without a key have one file less, and can share a folder with others.
                let own = group.files.iter().map(|file| (&file.suffix, &file.schema));
                own.ne(entry
                    .outputs
                    .iter()
                    .zip(entry.rows)
                    .map(|(output, row)| (&output.suffix, &row.schema)))
            }
            None => {
                let is_later = entry.names.has_time() && entry.time_ms > self.newest_ms;
                self.groups.len() >= rotation.files_max || (rotation.on_later_folder && is_later)
            }
        }
    }

    pub fn starts_file(&self, entry: &Entry) -> bool {
        !entry.names.has_offset() || !self.groups.contains_key(entry.place)
    }

    pub fn is_full(&self, plan: &Plan) -> bool {
        self.records >= plan.rotation.records_max
            || self.file_records >= plan.rotation.file_records_max
            || self.bytes >= plan.rotation.bytes_max
    }

    /// Writes the record to all of its files or to none. Without an offset in the name, it replaces the file's record.
    pub fn add(&mut self, entry: &Entry, target: &Target) -> Result<()> {
        let (bytes, records) = match self.groups.get_mut(entry.place).filter(|_| entry.names.has_offset()) {
            Some(group) => (group.add(entry)?, group.records),
            None => {
                let mut group = Group::new(entry, &self.disk, target, self.real_types)?;
                let bytes = group.add(entry)?;
                self.groups.insert(entry.place.to_owned(), group);
                (bytes, 1)
            }
        };
        self.records += 1;
        self.bytes += bytes;
        self.file_records = self.file_records.max(records);
        self.newest_ms = self.newest_ms.max(entry.time_ms);
        Ok(())
    }

    pub fn writers(&mut self) -> impl Iterator<Item = &mut Box<dyn Writer>> {
        self.groups.values_mut().flat_map(|group| &mut group.files).map(|file| &mut file.writer)
    }

    /// In the order of their offsets. A file of values comes after its keys and headers.
    pub fn finish(self) -> Result<Vec<Finished>> {
        let mut finished = Vec::new();
        for Group { files, first_offset, last_offset, records, has_offset_in_name } in
            self.groups.into_values()
        {
            for File { name, writer, .. } in files.into_iter().rev() {
                finished.push(Finished {
                    name,
                    body: writer.finish()?,
                    first_offset,
                    last_offset,
                    records,
                    has_offset_in_name,
                });
            }
        }
        finished.sort_by_key(|file| file.first_offset);
        Ok(finished)
    }
}

impl Group {
    fn new(entry: &Entry, disk: &Disk, target: &Target, real_types: Option<RealTypes>) -> Result<Group> {
        let stem = entry.names.stem(entry.place, entry.offset);
        let file = |(output, row): (&Output, &Cow<Data>)| {
            let name = format!("{stem}{}", output.suffix);
            target.check_name(&name)?;
            Ok(File {
                name,
                suffix: output.suffix.clone(),
                schema: row.schema.clone(),
                writer: output.format.open(row.schema.as_ref(), disk, real_types)?,
            })
        };
        let files = entry.outputs.iter().zip(entry.rows).map(file).collect::<Result<_>>()?;
        Ok(Group {
            files,
            first_offset: entry.offset,
            last_offset: entry.offset,
            records: 0,
            has_offset_in_name: entry.names.has_offset(),
        })
    }

    /// Returns the number of bytes.
    fn add(&mut self, entry: &Entry) -> Result<u64> {
        let mut bytes = 0;
        for (index, row) in entry.rows.iter().enumerate() {
            match self.files[index].writer.push(row) {
                Ok(added) => bytes += added as u64,
                Err(error) => {
                    self.files[..=index].iter_mut().for_each(|file| file.writer.undo());
                    return Err(error);
                }
            }
        }
        (self.last_offset, self.records) = (entry.offset, self.records + 1);
        Ok(bytes)
    }
}
