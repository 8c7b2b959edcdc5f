//! A backup on demand. A command leaves a request in the bucket, and the writers then skip their wait.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::bucket::WritableBucket;
use crate::error::{Error, Result};
use crate::keys;
use crate::manifest::ObjectId;
use crate::repository::Repository;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Request {
    /// The records of these objects are copied from the cluster again.
    pub damaged: BTreeSet<ObjectId>,
}

impl<B: WritableBucket> Repository<B> {
    /// Asks for a backup that begins after this call, and returns its number. The next one may have begun already,
    /// so it is the one after that. This needs no comparison of clocks.
    pub async fn request_backup(&self, damaged: BTreeSet<ObjectId>, random: u64) -> Result<u64> {
        let number = self.backup(None).await?.summary.number + 2;
        self.create(&format!("{}{random:016x}", keys::requests(number)), &Request { damaged }).await?;
        Ok(number)
    }

    /// Whether the backup with this number has been made.
    pub async fn has_reached(&self, number: u64) -> Result<bool> {
        let listed = self.bucket.list(keys::BACKUPS, &keys::manifest(number.saturating_sub(1))).await?;
        Ok(listed.iter().any(|key| keys::number_of(key) >= Some(number)))
    }

    /// All requests that wait for the round with this number, as one.
    pub(crate) async fn pending_request(&self, number: u64) -> Result<Option<Request>> {
        let prefixes = [number, number + 1].map(keys::requests);
        let mut all: Option<Request> = None;
        for key in self.bucket.list(keys::ROUNDS, &prefixes[0]).await? {
            if prefixes.iter().any(|prefix| key.starts_with(prefix)) {
                match self.read::<Request>(&key).await {
                    Ok(Some(request)) => all.get_or_insert_default().damaged.extend(request.damaged),
                    // The command notices that its request had no effect.
                    Ok(None) | Err(Error::Damaged { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(all)
    }
}
