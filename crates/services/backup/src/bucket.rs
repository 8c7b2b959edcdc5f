//! What backups need of an object store. Keys are relative to the prefix of the URL.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use object_stores::{Location, Store};

use crate::error::{Error, Result};

/// For one call with its retries. The largest is the upload of a data object.
const TIMEOUT: Duration = Duration::from_secs(120);
const DELETIONS_PER_CALL: usize = 1000;

#[allow(async_fn_in_trait)]
pub trait Bucket {
    fn url(&self) -> String;
    async fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>>;
    /// The keys in `directory` that sort after the key `after`, in any order.
    async fn list(&self, directory: &str, after: &str) -> Result<Vec<String>>;
}

/// After an error, a write may still take effect at any later time.
#[allow(async_fn_in_trait)]
pub trait WritableBucket: Bucket {
    async fn put(&self, key: &str, bytes: Bytes) -> Result<()>;
    /// Returns false if the key exists.
    async fn create(&self, key: &str, bytes: Bytes) -> Result<bool>;
    async fn delete(&self, keys: Vec<String>) -> Result<()>;
}

pub struct StoreBucket(Store);

impl StoreBucket {
    pub fn open(location: &Location) -> Result<StoreBucket> {
        Ok(StoreBucket(Store::open(location)?))
    }

    fn full(&self, key: &str) -> String {
        format!("{}{key}", self.0.location().key_prefix())
    }
}

impl From<object_stores::Error> for Error {
    fn from(error: object_stores::Error) -> Error {
        Error::Store(error.to_string())
    }
}

impl Bucket for StoreBucket {
    fn url(&self) -> String {
        self.0.location().to_string()
    }

    async fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>> {
        match self.0.get(&self.full(key), range, TIMEOUT).await {
            Err(object_stores::Error::NotFound) => Ok(None),
            outcome => Ok(Some(outcome?)),
        }
    }

    async fn list(&self, directory: &str, after: &str) -> Result<Vec<String>> {
        let mut listing = self.0.list_after(&self.full(&format!("{directory}/")), &self.full(after), TIMEOUT);
        let mut keys = Vec::new();
        while let Some(object) = listing.next().await? {
            keys.extend(object.key.strip_prefix(self.0.location().key_prefix()).map(str::to_owned));
        }
        Ok(keys)
    }
}

impl WritableBucket for StoreBucket {
    async fn put(&self, key: &str, bytes: Bytes) -> Result<()> {
        Ok(self.0.put(&self.full(key), bytes, TIMEOUT).await?)
    }

    async fn create(&self, key: &str, bytes: Bytes) -> Result<bool> {
        match self.0.put_if_absent(&self.full(key), bytes, TIMEOUT).await {
            Ok(_) => Ok(true),
            Err(object_stores::Error::Conflict) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    async fn delete(&self, keys: Vec<String>) -> Result<()> {
        for keys in keys.chunks(DELETIONS_PER_CALL) {
            let keys: Vec<String> = keys.iter().map(|key| self.full(key)).collect();
            self.0.delete(&keys, TIMEOUT).await?;
        }
        Ok(())
    }
}
