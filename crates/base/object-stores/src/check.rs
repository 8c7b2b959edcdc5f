//! Probes that find a wrong bucket, credential or permission before data depends on it.

use std::time::Duration;

use bytes::Bytes;

use crate::directory::unique_name;
use crate::error::refuse;
use crate::store::Backend;
use crate::{Error, Result, Store};

impl Store {
    /// Writes, reads and deletes a small object under the key prefix. `timeout` applies to each request.
    pub async fn check(&self, timeout: Duration) -> Result<()> {
        let key = self.probe_key();
        let probe = Bytes::from(key.clone());
        self.put(&key, probe.clone(), timeout).await?;
        let read = self.get(&key, Some(1..probe.len() as u64), timeout).await;
        let deleted = self.delete(&[key], timeout).await;
        match read {
            Ok(bytes) if bytes == probe[1..] => deleted?,
            Ok(_) | Err(Error::NotFound) => refuse!(
                "{} does not return an object that was just written. Check that the endpoint is that of an object store.",
                self.location()
            ),
            Err(error) => return Err(error),
        }
        if let Backend::Directory(directory) = &self.backend {
            self.within(timeout, directory.remove_abandoned_files()).await?;
        }
        Ok(())
    }

    /// Fails with `Refused` if the store ignores or lacks conditional writes. `timeout` applies to each request.
    pub async fn check_conditional_writes(&self, timeout: Duration) -> Result<()> {
        let key = self.probe_key();
        let honoured = self.honours_conditions(&key, timeout).await;
        let deleted = self.delete(&[key], timeout).await;
        if !honoured? {
            refuse!(
                "{} does not honour conditional writes, so it cannot keep two writers apart. Upgrade it, or use another store.",
                self.location()
            );
        }
        deleted
    }

    async fn honours_conditions(&self, key: &str, timeout: Duration) -> Result<bool> {
        let is_written = |outcome| match outcome {
            Ok(_) => Ok(true),
            Err(Error::Conflict) => Ok(false),
            Err(error) => Err(error),
        };
        // The content tells what was written, also if a retry has conflicted with its own first attempt.
        is_written(self.put_if_absent(key, "first".into(), timeout).await)?;
        is_written(self.put_if_absent(key, "second".into(), timeout).await)?;
        let (content, first) = self.get_with_version(key, timeout).await?;
        if content != "first" {
            return Ok(false);
        }
        is_written(self.put_if_unchanged(key, "third".into(), &first, timeout).await)?;
        let is_stale_written =
            is_written(self.put_if_unchanged(key, "fourth".into(), &first, timeout).await)?;
        Ok(!is_stale_written && self.get(key, None, timeout).await? == "third")
    }

    fn probe_key(&self) -> String {
        format!("{}barnabas-probe-{}", self.location().key_prefix(), unique_name())
    }
}
