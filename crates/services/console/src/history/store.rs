//! The history of one cluster: a file of fixed slots, in three rings. A new frame overwrites the oldest of its ring, so
//! the file never grows beyond its slots. It is not synced: a slot that a crash has torn is a gap in the charts.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::frame::{ENTRIES_MAX, ENTRY_BYTES, Frame, HEAD_BYTES};

const SLOT_BYTES: i64 = (HEAD_BYTES + ENTRIES_MAX * ENTRY_BYTES) as i64;

#[derive(Clone, Copy)]
pub struct Ring {
    pub step_ms: i64,
    slots: i64,
    first_slot: i64,
}

pub const HOUR: Ring = Ring { step_ms: 60_000, slots: 60, first_slot: 0 };
pub const DAY: Ring = Ring { step_ms: 600_000, slots: 144, first_slot: 60 };
pub const WEEK: Ring = Ring { step_ms: 3_600_000, slots: 168, first_slot: 204 };
const _: () = assert!((WEEK.first_slot + WEEK.slots) * SLOT_BYTES <= 20 << 20);

impl Ring {
    fn start(self, time_ms: i64) -> i64 {
        time_ms - time_ms.rem_euclid(self.step_ms)
    }

    fn position(self, time_ms: i64) -> u64 {
        ((self.first_slot + time_ms.div_euclid(self.step_ms).rem_euclid(self.slots)) * SLOT_BYTES) as u64
    }

    /// The frames between two times. A slot that holds another time's frame counts as empty.
    fn read(self, file: &File, first_ms: i64, last_ms: i64) -> impl Iterator<Item = Frame> {
        (self.start(first_ms)..=last_ms).step_by(self.step_ms as usize).filter_map(move |time_ms| {
            let mut head = [0; HEAD_BYTES];
            file.read_exact_at(&mut head, self.position(time_ms)).ok()?;
            let mut bytes = vec![0; Frame::length(&head)];
            file.read_exact_at(&mut bytes, self.position(time_ms)).ok()?;
            Frame::from_bytes(&bytes).filter(|frame| frame.time_ms == time_ms)
        })
    }
}

pub struct History {
    path: PathBuf,
}

impl History {
    /// The folder may be a log directory: brokers ignore files in it that they do not know.
    pub fn new(folder: &Path, cluster: &str) -> History {
        let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b".-".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("_{byte:02x}"),
        };
        History {
            path: folder.join(format!("console-{}.history", cluster.bytes().map(escape).collect::<String>())),
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes a sample, and the frames of the coarser rings that cover it.
    pub fn add(&self, mut frame: Frame) -> io::Result<()> {
        // The folder's parent must exist, so that nothing is created where a disk is not mounted.
        let _ = self.path.parent().map(std::fs::create_dir);
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&self.path)?;
        let now_ms = frame.time_ms;
        frame.time_ms = HOUR.start(now_ms);
        file.write_all_at(&frame.to_bytes(), HOUR.position(now_ms))?;
        for (fine, coarse) in [(HOUR, DAY), (DAY, WEEK)] {
            let frames: Vec<Frame> = fine.read(&file, coarse.start(now_ms), now_ms).collect();
            file.write_all_at(
                &Frame::join(coarse.start(now_ms), &frames).to_bytes(),
                coarse.position(now_ms),
            )?;
        }
        Ok(())
    }

    /// Maps the frames of a ring, the oldest first. One frame is in memory at a time.
    pub fn read<T>(&self, ring: Ring, now_ms: i64, map: impl FnMut(Frame) -> T) -> io::Result<Vec<T>> {
        match File::open(&self.path) {
            Ok(file) => {
                Ok(ring.read(&file, now_ms - (ring.slots - 1) * ring.step_ms, now_ms).map(map).collect())
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn eight_days_leave_the_last_hour_day_and_week() {
        let folder = tempfile::tempdir().unwrap();
        let minutes = (0..8 * 1440).step_by(5);
        for minute in minutes.clone() {
            // A new value for each sample stands for a restart.
            let history = History::new(folder.path(), "a/../b");
            history.add(Frame::new(minute * 60_000 + 999, [(1, [minute as f32; 2])])).unwrap();
        }
        let (history, last) = (History::new(folder.path(), "a/../b"), minutes.last().unwrap());
        assert_eq!(history.path().parent(), Some(folder.path()));
        let read = |ring, minute: i64| {
            history.read(ring, minute * 60_000, |it| (it.time_ms / 60_000, it.get(1))).unwrap()
        };
        let at = |minute: i64, average: f32, largest: f32| {
            (minute, [minute as f32 + average, minute as f32 + largest])
        };
        for (ring, count, newest) in [
            (HOUR, 12, at(last, 0.0, 0.0)),
            (DAY, 144, at(last - 5, 2.5, 5.0)),
            (WEEK, 168, at(last - 55, 27.5, 55.0)),
        ] {
            let points = read(ring, last);
            assert_eq!((points.len(), points.last()), (count, Some(&newest)));
            assert!(points.is_sorted_by_key(|(minute, _)| *minute));
        }
        assert_eq!(read(HOUR, last + 60), [], "old frames are not taken for new ones");
    }
}
