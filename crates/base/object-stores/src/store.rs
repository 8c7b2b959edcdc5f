//! The calls of a store. Each fails when it has moved no data for its timeout, and dropping its future cancels it.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use object_store::UpdateVersion;
use object_store::path::Path;

use crate::cloud::Cloud;
use crate::directory::Directory;
use crate::error::refuse;
use crate::location::Service;
use crate::{Content, Error, Location, Result};

/// A client of one bucket or directory. Its clones share connections and credentials.
#[derive(Clone)]
pub struct Store {
    location: Arc<Location>,
    pub(crate) backend: Backend,
}

#[derive(Clone)]
pub(crate) enum Backend {
    Cloud(Arc<Cloud>),
    Directory(Directory),
}

/// The state of an object that [`Store::put_if_unchanged`] expects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version(pub(crate) Tag);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Tag {
    Cloud(UpdateVersion),
    /// A file's times and inode can repeat, so its content is compared.
    Content(Bytes),
}

/// An entry of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Object {
    pub key: String,
    pub size: u64,
    /// By the store's clock.
    pub modified: SystemTime,
}

impl Store {
    /// Reads local files of certificates and credentials, and sends no request.
    pub fn open(location: &Location) -> Result<Store> {
        let backend = match &location.service {
            Service::Directory(root) => Backend::Directory(Directory::new(root)),
            Service::Bucket(bucket) => Backend::Cloud(Arc::new(Cloud::open(location, bucket)?)),
        };
        Ok(Store { location: Arc::new(location.clone()), backend })
    }

    pub fn location(&self) -> &Location {
        &self.location
    }

    /// Creates or replaces an object, atomically and durably. Large content goes in parts, with bounded memory.
    pub async fn put(&self, key: &str, content: impl Into<Content>, timeout: Duration) -> Result<()> {
        let path = parse_key(key)?;
        let content = content.into();
        match &self.backend {
            Backend::Cloud(cloud) => cloud.put(&path, content, timeout).await,
            Backend::Directory(directory) => self.within(timeout, directory.put(key, content)).await,
        }
    }

    /// Creates a small object, or fails with `Conflict`.
    pub async fn put_if_absent(&self, key: &str, bytes: Bytes, timeout: Duration) -> Result<Version> {
        self.put_if(key, bytes, None, timeout).await
    }

    /// Replaces a small object, or fails with `Conflict`. Equal content can have an equal version, so a writer that
    /// wants to fence others must change the content. Alibaba OSS and Tencent COS lack this call.
    pub async fn put_if_unchanged(
        &self,
        key: &str,
        bytes: Bytes,
        expected: &Version,
        timeout: Duration,
    ) -> Result<Version> {
        self.put_if(key, bytes, Some(&expected.0), timeout).await
    }

    async fn put_if(
        &self,
        key: &str,
        bytes: Bytes,
        expected: Option<&Tag>,
        timeout: Duration,
    ) -> Result<Version> {
        let path = parse_key(key)?;
        let tag = match &self.backend {
            Backend::Cloud(cloud) => self.within(timeout, cloud.put_if(&path, bytes, expected)).await,
            Backend::Directory(directory) => {
                self.within(timeout, directory.put_if(key, bytes, expected)).await
            }
        };
        tag.map(Version)
    }

    /// Reads a range, or the whole object, into memory. A range that reaches beyond the end is an error.
    pub async fn get(&self, key: &str, range: Option<Range<u64>>, timeout: Duration) -> Result<Bytes> {
        let path = parse_key(key)?;
        // HTTP cannot express an empty range.
        if range.as_ref().is_some_and(Range::is_empty) {
            return Ok(Bytes::new());
        }
        let bytes = match &self.backend {
            Backend::Cloud(cloud) => self.within(timeout, cloud.get(&path, range.clone())).await?.0,
            Backend::Directory(directory) => self.within(timeout, directory.get(key, range.clone())).await?,
        };
        match range {
            Some(range) if bytes.len() as u64 != range.end - range.start => Err(Error::Failed(format!(
                "the object {key} in {} is shorter than the expected {} bytes",
                self.location, range.end
            ))),
            _ => Ok(bytes),
        }
    }

    /// Reads a small object for a later [`Store::put_if_unchanged`].
    pub async fn get_with_version(&self, key: &str, timeout: Duration) -> Result<(Bytes, Version)> {
        let (bytes, tag) = match &self.backend {
            Backend::Cloud(cloud) => self.within(timeout, cloud.get(&parse_key(key)?, None)).await?,
            Backend::Directory(_) => {
                let bytes = self.get(key, None, timeout).await?;
                (bytes.clone(), Tag::Content(bytes))
            }
        };
        Ok((bytes, Version(tag)))
    }

    /// Copies an object of at most 5 GiB within the bucket, without a download. See [`Location::is_same_bucket`].
    pub async fn copy(&self, from: &str, to: &str, timeout: Duration) -> Result<()> {
        let source = parse_key(from)?;
        let target = parse_key(to)?;
        match &self.backend {
            Backend::Cloud(cloud) => self.within(timeout, cloud.copy(&source, &target)).await,
            Backend::Directory(directory) => self.within(timeout, directory.copy(from, to)).await,
        }
    }

    /// Deletes objects. One that does not exist counts as deleted. After an error, any of them may be gone.
    pub async fn delete(&self, keys: &[String], timeout: Duration) -> Result<()> {
        let paths = keys.iter().map(|key| parse_key(key)).collect::<Result<Vec<_>>>()?;
        match &self.backend {
            Backend::Cloud(cloud) => self.within(timeout, cloud.delete(paths)).await,
            Backend::Directory(directory) => self.within(timeout, directory.delete(keys.to_vec())).await,
        }
    }

    /// The objects whose keys start with `prefix`, in no promised order. `timeout` applies to each step.
    pub fn list(&self, prefix: &str, timeout: Duration) -> Listing {
        self.list_after(prefix, "", timeout)
    }

    /// Like `list`, but only the keys that sort after `after`. A bucket does not send the others.
    pub fn list_after(&self, prefix: &str, after: &str, timeout: Duration) -> Listing {
        let parent = prefix.rsplit_once('/').map(|(parent, _)| parse_key(parent)).transpose();
        let objects = match (parent, &self.backend) {
            (Err(error), _) => futures_util::stream::iter([Err(error)]).boxed(),
            (Ok(parent), Backend::Cloud(cloud)) => {
                Arc::clone(cloud).list(parent.as_ref(), parse_key(after).ok().filter(|_| after > prefix))
            }
            (Ok(parent), Backend::Directory(directory)) => {
                directory.list(parent.map(String::from).unwrap_or_default())
            }
        };
        Listing { store: self.clone(), objects, prefix: prefix.to_owned(), after: after.to_owned(), timeout }
    }

    pub(crate) async fn within<T>(
        &self,
        timeout: Duration,
        call: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let explain = || match &self.backend {
            Backend::Cloud(cloud) => cloud.explain_timeout(),
            Backend::Directory(_) => "Check the disk or the mount.".to_owned(),
        };
        crate::timeout::within(&self.location, timeout, call, explain).await
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Store({})", self.location)
    }
}

/// Holds one page of a listing at a time.
pub struct Listing {
    store: Store,
    objects: BoxStream<'static, Result<Object>>,
    prefix: String,
    after: String,
    timeout: Duration,
}

impl Listing {
    /// `None` at the end. After an error the listing is incomplete, and must be started again.
    pub async fn next(&mut self) -> Result<Option<Object>> {
        loop {
            let step = async { self.objects.next().await.transpose() };
            match self.store.within(self.timeout, step).await? {
                Some(object) if !object.key.starts_with(&self.prefix) || object.key <= self.after => {}
                other => return Ok(other),
            }
        }
    }
}

/// Keys can come from records, so none may lead out of a directory or be changed on its way.
pub(crate) fn parse_key(key: &str) -> Result<Path> {
    match Path::parse(key) {
        Ok(path) if !key.is_empty() && path.as_ref() == key => Ok(path),
        _ => refuse!(
            "{key:?} cannot be the key of an object: a part between slashes is empty, . or .., or has a control character"
        ),
    }
}
