//! The backups under one prefix of a bucket: who owns them, which one is the newest, and how objects are read.

use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::bucket::{Bucket, WritableBucket};
use crate::error::{Error, Result};
use crate::keys;
use crate::manifest::{Extent, Manifest, Summary};
use crate::sealing::{EncryptionKey, seal, unseal};

const FORMAT: u32 = 1;
const DOCUMENT_BYTES_MAX: u64 = 4 << 30;
const KEY_SETTING: &str = "barnabas.backup.encryption.key";

/// The object `owner`. It is written once, and is the only one that is never encrypted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owner {
    format: u32,
    /// For messages only: a cluster that is formatted again often gets its old id.
    cluster_id: String,
    /// The id of the cluster's `IDENTITY_TOPIC`.
    pub id: String,
    key_fingerprint: Option<String>,
}

pub struct Repository<B> {
    pub(crate) bucket: B,
    pub(crate) key: Option<EncryptionKey>,
}

impl<B: Bucket> Repository<B> {
    /// Opens existing backups for reading. Backups that are not encrypted need no key, and ignore it.
    pub async fn open(bucket: B, key: Option<EncryptionKey>) -> Result<Repository<B>> {
        let mut repository = Repository { bucket, key };
        let owner = match repository.owner().await {
            Err(Error::Damaged { .. }) => None,
            owner => owner?,
        };
        let Some(owner) = owner else {
            // It is the oldest object, so a lifecycle rule deletes it first. Only the writers depend on it.
            return match repository.newest(None).await {
                Ok(Some(_)) => Ok(repository),
                Ok(None) => Err(repository.has_no_backup()),
                Err(error @ Error::Damaged { .. }) => {
                    let problem =
                        format!("is missing or damaged, so {KEY_SETTING} cannot be checked, and {error}");
                    Err(Error::damaged(keys::OWNER, problem))
                }
                Err(error) => Err(error),
            };
        };
        if owner.key_fingerprint.is_none() {
            repository.key = None;
        }
        repository.check_key(&owner)?;
        Ok(repository)
    }

    pub fn is_encrypted(&self) -> bool {
        self.key.is_some()
    }

    /// The backup with this number, or else the newest one.
    pub async fn backup(&self, number: Option<u64>) -> Result<Arc<Manifest>> {
        let newest = match self.newest(None).await {
            Err(Error::Damaged { key, problem }) => return self.despite_damage(number, &key, problem).await,
            newest => newest?.ok_or_else(|| self.has_no_backup())?,
        };
        let Some(number) = number.filter(|number| *number != newest.summary.number) else {
            return Ok(newest);
        };
        let Some(summary) = newest.kept().find(|summary| summary.number == number) else {
            let oldest = newest.earlier.first().unwrap_or(&newest.summary).number;
            return Err(Error::Refused(format!(
                "there is no backup {number}: {} has the backups {oldest} to {}",
                self.bucket.url(),
                newest.summary.number
            )));
        };
        self.manifest(summary).await.map(Arc::new)
    }

    /// The newest manifest, at `key`, is damaged. That must not make the earlier backups useless.
    async fn despite_damage(&self, number: Option<u64>, key: &str, problem: String) -> Result<Arc<Manifest>> {
        let newest = keys::number_of(key).unwrap_or(0);
        match number {
            Some(number) if number < newest => {
                let key = keys::manifest(number);
                let found = self.read::<Manifest>(&key).await?;
                found.map(Arc::new).ok_or_else(|| Error::damaged(&key, "is missing"))
            }
            _ if newest > 1 => {
                Err(Error::damaged(key, format!("{problem}. The one before it is --backup {}", newest - 1)))
            }
            _ => Err(Error::damaged(key, problem)),
        }
    }

    fn has_no_backup(&self) -> Error {
        let url = self.bucket.url();
        Error::Refused(format!("{url} has no backup. The URL must be the cluster's barnabas.backup.url"))
    }

    pub(crate) async fn manifest(&self, summary: &Summary) -> Result<Manifest> {
        let key = keys::manifest(summary.number);
        // A writer of an older release drops the fields that it does not know from the summaries of earlier backups.
        let found = self.read::<Manifest>(&key).await?.filter(|found| found.summary.id == summary.id);
        found.ok_or_else(|| Error::damaged(&key, "is missing"))
    }

    /// The manifest with the highest number. `known` is an earlier result, which saves requests.
    ///
    /// A stalled writer can create a manifest under the number of an expired one. The highest one never expires, so a
    /// manifest is genuine if it is still the highest after it was read.
    pub(crate) async fn newest(&self, mut known: Option<Arc<Manifest>>) -> Result<Option<Arc<Manifest>>> {
        loop {
            let number = known.as_ref().map(|manifest| manifest.summary.number);
            let after = keys::manifest(number.unwrap_or(0).saturating_sub(1));
            let listed = self.bucket.list(keys::BACKUPS, &after).await?;
            let highest = listed.iter().filter_map(|key| keys::number_of(key)).max();
            if highest == number {
                return Ok(known);
            }
            known = match highest {
                Some(highest) => Some(self.listed_manifest(highest).await?),
                None => None,
            };
        }
    }

    async fn listed_manifest(&self, number: u64) -> Result<Arc<Manifest>> {
        let key = keys::manifest(number);
        let found = self.read::<Manifest>(&key).await?.filter(|found| found.summary.number == number);
        found.map(Arc::new).ok_or_else(|| Error::damaged(&key, "is listed, but cannot be found"))
    }

    pub(crate) async fn read<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>> {
        let Some(sealed) = self.bucket.get(key, None).await? else { return Ok(None) };
        decode(key, &self.unseal(key, key, sealed)?).map(Some)
    }

    pub(crate) async fn batches(&self, extent: &Extent) -> Result<Bytes> {
        let key = keys::data(extent.object);
        let range = extent.position..extent.position.saturating_add(extent.size);
        let sealed = match self.bucket.get(&key, Some(range.clone())).await {
            Ok(sealed) => sealed,
            // Each store has another error for a range beyond the end. The whole object tells that from an outage.
            Err(error) => match self.bucket.get(&key, None).await {
                Ok(Some(whole)) if (whole.len() as u64) < range.end => {
                    return Err(Error::damaged(&key, "is truncated"));
                }
                Ok(Some(whole)) => Some(whole.slice(range.start as usize..range.end as usize)),
                _ => return Err(error),
            },
        };
        let sealed = sealed.ok_or_else(|| Error::damaged(&key, "is missing"))?;
        self.unseal(&key, &place(&key, extent.position), sealed)
    }

    fn unseal(&self, key: &str, place: &str, sealed: Bytes) -> Result<Bytes> {
        unseal(self.key.as_ref(), place, sealed).ok_or_else(|| Error::damaged(key, "has a wrong checksum"))
    }

    async fn owner(&self) -> Result<Option<Owner>> {
        let Some(bytes) = self.bucket.get(keys::OWNER, None).await? else { return Ok(None) };
        let unreadable = |error| Error::damaged(keys::OWNER, format!("cannot be read: {error}"));
        let owner: Owner = serde_json::from_slice(&bytes).map_err(unreadable)?;
        if owner.format != FORMAT {
            let url = self.bucket.url();
            return Err(Error::Refused(format!("the backups in {url} need a newer release of Barnabas")));
        }
        Ok(Some(owner))
    }

    fn check_key(&self, owner: &Owner) -> Result<()> {
        let url = self.bucket.url();
        let problem = match (&owner.key_fingerprint, self.key.as_ref().map(EncryptionKey::fingerprint)) {
            (stored, own) if *stored == own => return Ok(()),
            (None, _) => format!("are not encrypted. To use {KEY_SETTING}, choose a new barnabas.backup.url"),
            (_, None) => format!("are encrypted. Set {KEY_SETTING} to their key"),
            _ => format!("are encrypted with another key than {KEY_SETTING}"),
        };
        Err(Error::Refused(format!("the backups in {url} {problem}")))
    }
}

impl<B: WritableBucket> Repository<B> {
    /// Makes sure that the prefix belongs to this cluster, and that the store can keep other writers out.
    pub(crate) async fn claim(&self, cluster_id: &str, id: &str) -> Result<()> {
        let key_fingerprint = self.key.as_ref().map(EncryptionKey::fingerprint);
        let own =
            Owner { format: FORMAT, cluster_id: cluster_id.to_owned(), id: id.to_owned(), key_fingerprint };
        // Nothing is written under the prefix of another cluster, not even the check.
        if let Some(owner) = self.owner().await? {
            self.check_owner(&owner, &own)?;
            return self.check_conditions().await;
        }
        self.check_conditions().await?;
        if self.bucket.list(keys::BACKUPS, "").await?.iter().any(|key| keys::number_of(key).is_some()) {
            let problem =
                "is missing, although there are backups. Put it back, or choose a new barnabas.backup.url";
            return Err(Error::damaged(keys::OWNER, problem));
        }
        let bytes = serde_json::to_vec_pretty(&own).expect("the owner has only strings and numbers");
        self.bucket.create(keys::OWNER, bytes.into()).await?;
        let owner = self.owner().await?.ok_or_else(|| Error::damaged(keys::OWNER, "is missing"))?;
        self.check_owner(&owner, &own)
    }

    fn check_owner(&self, owner: &Owner, own: &Owner) -> Result<()> {
        if owner.id == own.id {
            return self.check_key(owner);
        }
        let other = match owner.cluster_id == own.cluster_id {
            true => {
                "an earlier cluster with the same id, or the topic __barnabas_backup was deleted".to_owned()
            }
            false => format!("the cluster {}", owner.cluster_id),
        };
        Err(Error::Refused(format!(
            "the backups in {} belong to {other}. They stay as they are. Give this cluster a barnabas.backup.url of its own",
            self.bucket.url()
        )))
    }

    async fn check_conditions(&self) -> Result<()> {
        for _ in 0..2 {
            if !self.bucket.create(keys::CONDITION_CHECK, Bytes::from_static(b"\n")).await? {
                return Ok(());
            }
        }
        Err(Error::Refused(format!(
            "the store of {} ignores conditional writes, so writers could overwrite each other's \
             backups. For Alibaba OSS or Tencent COS, set barnabas.backup.conditional.writes, and use a bucket that has \
             never had versioning. Otherwise upgrade the store, or use another",
            self.bucket.url()
        )))
    }

    /// Writes a document unless its key exists. The caller learns the outcome by reading, as after a lost response.
    pub(crate) async fn create(&self, key: &str, document: &impl Serialize) -> Result<()> {
        let unwritable = |error: String| Error::Refused(format!("{key} cannot be encoded: {error}"));
        let json = serde_json::to_vec(document).map_err(|error| unwritable(error.to_string()))?;
        let mut bytes = zstd::bulk::compress(&json, 1).map_err(|error| unwritable(error.to_string()))?;
        seal(self.key.as_ref(), key, &mut bytes, 0);
        self.bucket.create(key, bytes.into()).await.map(drop)
    }
}

/// What the seal of an extent covers besides its content.
pub(crate) fn place(key: &str, position: u64) -> String {
    format!("{key}@{position}")
}

pub(crate) fn decode<T: DeserializeOwned>(key: &str, compressed: &[u8]) -> Result<T> {
    use std::io::Read;
    let unreadable = |error: String| Error::damaged(key, format!("cannot be read: {error}"));
    let mut json = Vec::new();
    let decoder = zstd::Decoder::with_buffer(compressed);
    let read = decoder.and_then(|decoder| decoder.take(DOCUMENT_BYTES_MAX).read_to_end(&mut json));
    read.map_err(|error| unreadable(error.to_string()))?;
    serde_json::from_slice(&json).map_err(|error| unreadable(error.to_string()))
}
