//! A bucket of S3, Google Cloud Storage or Azure, through the crate `object_store`.

mod build;
mod explain;
mod transport;
mod upload;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore, ObjectStoreExt, PutMode, UpdateVersion};

use crate::error::refuse;
use crate::location::{Bucket, Provider};
use crate::store::Tag;
use crate::{Error, Location, Object, Result};
pub use transport::with_failure_record;

const COPY_POLL_INTERVAL: Duration = Duration::from_millis(250);

trait Client: ObjectStore + MultipartStore {}

impl<T: ObjectStore + MultipartStore> Client for T {}

pub struct Cloud {
    clients: build::Clients,
    location: Location,
    bucket: Bucket,
    buffers: upload::Buffers,
}

impl Cloud {
    pub fn open(location: &Location, bucket: &Bucket) -> Result<Cloud> {
        Ok(Cloud {
            clients: build::clients(location, bucket)?,
            location: location.clone(),
            bucket: bucket.clone(),
            buffers: upload::Buffers::new(),
        })
    }

    pub async fn put_if(&self, path: &Path, bytes: Bytes, expected: Option<&Tag>) -> Result<Tag> {
        let (client, mode) = match (expected, &self.clients.creating) {
            (None, None) => (&self.clients.usual, PutMode::Create),
            // The client's header is the condition. OSS refuses a request that also has `If-None-Match`.
            (None, Some(creating)) => (creating, PutMode::Overwrite),
            (Some(Tag::Cloud(version)), None) => (&self.clients.usual, PutMode::Update(version.clone())),
            (Some(Tag::Cloud(_)), Some(_)) => {
                refuse!("{} cannot replace an object on a condition", self.location)
            }
            (Some(Tag::Content(_)), _) => return Err(Error::Conflict),
        };
        match client.put_opts(path, bytes.into(), mode.into()).await {
            Ok(result) => Ok(Tag::Cloud(result.into())),
            Err(error) => match self.explain("write", path, &error) {
                Error::NotFound => Err(Error::Conflict),
                other => Err(other),
            },
        }
    }

    pub async fn get(&self, path: &Path, range: Option<Range<u64>>) -> Result<(Bytes, Tag)> {
        let failed = |error| self.explain("read", path, &error);
        let options = GetOptions { range: range.map(Into::into), ..GetOptions::default() };
        let result = self.clients.usual.get_opts(path, options).await.map_err(failed)?;
        let version =
            UpdateVersion { e_tag: result.meta.e_tag.clone(), version: result.meta.version.clone() };
        Ok((result.bytes().await.map_err(failed)?, Tag::Cloud(version)))
    }

    pub async fn copy(&self, from: &Path, to: &Path) -> Result<()> {
        let failed = |error| self.explain("copy", from, &error);
        self.clients.usual.copy(from, to).await.map_err(failed)?;
        // Azure may respond before it has copied. Until then the target is empty.
        if matches!(self.bucket.provider, Provider::Azure { .. }) {
            let size = self.clients.usual.head(from).await.map_err(failed)?.size;
            while self.clients.usual.head(to).await.map_err(failed)?.size != size {
                tokio::time::sleep(COPY_POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    pub async fn delete(&self, paths: Vec<Path>) -> Result<()> {
        let mut outcomes = self.clients.usual.delete_stream(stream::iter(paths).map(Ok).boxed());
        while let Some(outcome) = outcomes.next().await {
            match outcome.map_err(|error| self.explain("delete", "objects", &error)) {
                Ok(_) | Err(Error::NotFound) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    pub fn list(
        self: Arc<Cloud>,
        parent: Option<&Path>,
        after: Option<Path>,
    ) -> BoxStream<'static, Result<Object>> {
        let entries = match after {
            Some(after) => self.clients.usual.list_with_offset(parent, &after),
            None => self.clients.usual.list(parent),
        };
        let objects = entries.map(move |entry| {
            let entry = entry.map_err(|error| self.explain("list", "objects", &error))?;
            Ok(Object { key: entry.location.into(), size: entry.size, modified: entry.last_modified.into() })
        });
        objects.boxed()
    }
}
