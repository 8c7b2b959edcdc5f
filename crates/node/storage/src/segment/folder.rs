//! The directory of one log. Its files are opened by base offset and suffix.

use std::cell::Cell;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{File, FileSystem, OpenMode};
use types::Offset;

use crate::error::{AtPath, Result, is_out_of_files};
use crate::names;
use crate::removal;

#[derive(Clone, Debug)]
pub(crate) struct Folder {
    pub(crate) file_system: Arc<dyn FileSystem>,
    pub(crate) path: PathBuf,
    /// Set when a file is opened, to tell the owner of the log to recount its open files.
    pub(crate) files_opened: Cell<bool>,
    /// The open files of the segments when they were last counted, and how many files were opened since.
    pub(crate) counted_files: Cell<usize>,
    pub(crate) uncounted_files: Cell<usize>,
    /// True if files were created, renamed or removed, so that the next flush must sync the directory itself.
    pub(crate) names_unsynced: Cell<bool>,
    /// A file could not be opened, because the process or the machine has too many open files.
    pub(crate) out_of_files: Cell<bool>,
}

impl Folder {
    pub(crate) fn new(file_system: Arc<dyn FileSystem>, path: PathBuf) -> Folder {
        Folder {
            file_system,
            path,
            files_opened: Cell::new(false),
            counted_files: Cell::new(0),
            uncounted_files: Cell::new(0),
            names_unsynced: Cell::new(false),
            out_of_files: Cell::new(false),
        }
    }

    pub(crate) fn file_path(&self, base: Offset, suffix: &str) -> PathBuf {
        self.path.join(names::segment_file(base, suffix))
    }

    pub(crate) fn on_file_opened(&self) {
        self.files_opened.set(true);
        self.uncounted_files.update(|count| count + 1);
    }

    /// Sets `out_of_files` if a file was not opened because there are too many open files.
    pub(crate) fn check_out_of_files<T>(&self, opened: io::Result<T>) -> io::Result<T> {
        if opened.as_ref().is_err_and(is_out_of_files) {
            self.out_of_files.set(true);
        }
        opened
    }

    pub(crate) fn open(&self, base: Offset, suffix: &str, mode: OpenMode) -> Result<Arc<dyn File>> {
        let path = self.file_path(base, suffix);
        self.on_file_opened();
        self.check_out_of_files(self.file_system.open(&path, mode)).at_path(|| path)
    }

    /// Opens a file, or returns `None` if it does not exist.
    pub(crate) fn open_existing(&self, base: Offset, suffix: &str) -> Result<Option<Arc<dyn File>>> {
        let path = self.file_path(base, suffix);
        self.on_file_opened();
        match self.check_out_of_files(self.file_system.open(&path, OpenMode::ReadWrite)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            opened => opened.map(Some).at_path(|| path),
        }
    }

    /// Has the log's old messages converted when it is opened next, and returns the text of the error until then.
    pub(crate) fn request_conversion(&self) -> &'static str {
        // After a failure, the next read of an old message tries again.
        let _ = self.file_system.open(&self.path.join(names::CONVERSION_PENDING), OpenMode::CreateOrOpen);
        super::OLD_FORMAT
    }

    /// Removes the file if it exists.
    pub(crate) fn remove(&self, base: Offset, suffix: &str) -> Result<()> {
        let path = self.file_path(base, suffix);
        removal::unless_missing(self.file_system.remove_file(&path), &path)
    }

    /// As `remove`, but another thread frees the space, unless that thread is behind.
    pub(crate) fn discard(&self, base: Offset, suffix: &str) -> Result<()> {
        let path = self.file_path(base, suffix);
        removal::unless_missing(removal::remove_at_once(&*self.file_system, &path), &path)
    }
}
