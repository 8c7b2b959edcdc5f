//! Packs the batches of several partitions into data objects, which saves requests. An object has only one topic, so
//! that it expires as a whole, and a deleted topic leaves nothing behind.

use bytes::Bytes;
use platform::Random;
use tokio::sync::mpsc;

use crate::keys;
use crate::manifest::{Extent, ObjectId};
use crate::repository::place;
use crate::sealing::{EncryptionKey, seal};

pub struct Packer<'a> {
    key: Option<&'a EncryptionKey>,
    object_bytes: usize,
    random: Random,
    object: ObjectId,
    buffer: Vec<u8>,
    /// Where the batches begin that are in no extent yet.
    extent_start: usize,
    uploads: mpsc::Sender<(ObjectId, Bytes)>,
}

impl<'a> Packer<'a> {
    /// The receiver gets the finished objects. Dropping the packer closes it.
    pub fn new(
        number: u64,
        key: Option<&'a EncryptionKey>,
        object_bytes: usize,
        mut random: Random,
    ) -> (Packer<'a>, mpsc::Receiver<(ObjectId, Bytes)>) {
        let (uploads, receiver) = mpsc::channel(1);
        let object = ObjectId(number, random.next_u64());
        (Packer { key, object_bytes, random, object, buffer: Vec::new(), extent_start: 0, uploads }, receiver)
    }

    pub fn append(&mut self, batches: &[u8]) {
        self.buffer.extend_from_slice(batches);
    }

    pub fn is_full(&self) -> bool {
        self.buffer.len() >= self.object_bytes
    }

    /// Drops the batches that are in no extent yet.
    pub fn discard(&mut self) {
        self.buffer.truncate(self.extent_start);
    }

    /// Makes an extent of the batches since the last one, if there are any.
    pub fn end_extent(&mut self, end_offset: i64, last_epoch: i32) -> Option<Extent> {
        let start = self.extent_start;
        if self.buffer.len() == start {
            return None;
        }
        let position = start as u64;
        seal(self.key, &place(&keys::data(self.object), position), &mut self.buffer, start);
        self.extent_start = self.buffer.len();
        let size = (self.extent_start - start) as u64;
        Some(Extent { object: self.object, position, size, end_offset, last_epoch })
    }

    /// Hands the object to the uploads, and waits while too many are running.
    pub async fn end_object(&mut self) {
        assert_eq!(self.extent_start, self.buffer.len(), "an extent is open");
        if self.buffer.is_empty() {
            return;
        }
        let object = (self.object, std::mem::take(&mut self.buffer).into());
        self.extent_start = 0;
        self.object.1 = self.random.next_u64();
        self.uploads.send(object).await.expect("the uploads outlive the packer");
    }
}
