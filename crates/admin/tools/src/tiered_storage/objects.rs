//! Checks the three objects of one finished segment.

use std::time::Duration;

use object_stores::{Error, Store};
use records::{Batch, Header, crc32c};
use tiering::layout::{IndexKind, Manifest, ObjectKeys, decompress};
use tiering::{FormatError, RemoteSegment};

use super::findings::Kind;

pub const TIMEOUT: Duration = Duration::from_secs(60);
/// How much of a segment is downloaded at a time.
const DOWNLOAD_BYTES: u64 = 8 << 20;
/// Far more than the manifest of any segment. A larger object is not downloaded.
const MANIFEST_BYTES_MAX: u64 = 16 << 20;

/// The sizes of the `.log`, `.indexes` and `.rsm-manifest` objects in a listing.
pub type Sizes = [Option<u64>; 3];

/// The first thing that is wrong with a segment.
pub struct Damage {
    pub kind: Kind,
    pub key: String,
    pub detail: String,
}

impl Damage {
    fn new(kind: Kind, key: &str, detail: impl ToString) -> Damage {
        Damage { kind, key: key.to_owned(), detail: detail.to_string() }
    }

    fn of_store(key: &str, error: Error) -> Damage {
        Damage::new(if error == Error::NotFound { Kind::MissingObject } else { Kind::Unchecked }, key, error)
    }
}

pub fn in_order(keys: &ObjectKeys) -> [&String; 3] {
    [&keys.log, &keys.indexes, &keys.manifest]
}

pub async fn check(
    store: &Store,
    segment: &RemoteSegment,
    keys: &ObjectKeys,
    listed: Sizes,
    is_deep: bool,
) -> Result<(), Damage> {
    let log_size = size_of_object(store, &keys.log, listed[0]).await?;
    let indexes_size = size_of_object(store, &keys.indexes, listed[1]).await?;
    let manifest_size = size_of_object(store, &keys.manifest, listed[2]).await?;
    if manifest_size > MANIFEST_BYTES_MAX {
        return Err(Damage::new(Kind::WrongSize, &keys.manifest, format!("it has {manifest_size} bytes")));
    }
    let bytes = store
        .get(&keys.manifest, None, TIMEOUT)
        .await
        .map_err(|error| Damage::of_store(&keys.manifest, error))?;
    let manifest = Manifest::decode(&bytes).map_err(|error| {
        let is_foreign = matches!(error, FormatError::Encrypted | FormatError::UnknownManifestVersion(_));
        Damage::new(if is_foreign { Kind::Unchecked } else { Kind::Corrupt }, &keys.manifest, error)
    })?;
    if manifest.log_size() != u64::from(segment.size) {
        let detail =
            format!("it describes a segment of {} bytes instead of {}", manifest.log_size(), segment.size);
        return Err(Damage::new(Kind::WrongSize, &keys.manifest, detail));
    }
    let sizes = [
        (&keys.log, log_size, manifest.stored_log_size()),
        (&keys.indexes, indexes_size, manifest.stored_indexes_size()),
    ];
    for (key, size, expected) in sizes {
        if size != expected {
            return Err(Damage::new(
                Kind::WrongSize,
                key,
                format!("it has {size} bytes instead of {expected}"),
            ));
        }
    }
    if is_deep {
        check_indexes(store, &keys.indexes, &manifest).await?;
        check_batches(store, segment, &keys.log, &manifest).await?;
    }
    Ok(())
}

async fn check_indexes(store: &Store, key: &str, manifest: &Manifest) -> Result<(), Damage> {
    for kind in IndexKind::ALL {
        let Some(crc) = manifest.index_crc(kind) else { continue };
        let index = match manifest.index_range(kind) {
            Some(range) => {
                store.get(key, Some(range), TIMEOUT).await.map_err(|error| Damage::of_store(key, error))?
            }
            None => Default::default(),
        };
        if crc32c(&index) != crc {
            return Err(Damage::new(Kind::Corrupt, key, "an index has a wrong CRC"));
        }
    }
    Ok(())
}

/// A segment that Kafka's plugin has uploaded under an earlier prefix is in no listing, so it is asked for by its key.
async fn size_of_object(store: &Store, key: &str, listed: Option<u64>) -> Result<u64, Damage> {
    if let Some(size) = listed {
        return Ok(size);
    }
    if tiering::layout::parse_key(store.location().key_prefix(), key).is_none() {
        let mut listing = store.list(key, TIMEOUT);
        while let Some(object) = listing.next().await.map_err(|error| Damage::of_store(key, error))? {
            if object.key == key {
                return Ok(object.size);
            }
        }
    }
    Err(Damage::of_store(key, Error::NotFound))
}

async fn check_batches(
    store: &Store,
    segment: &RemoteSegment,
    key: &str,
    manifest: &Manifest,
) -> Result<(), Damage> {
    let mut walk = Walk {
        position: 0,
        size: manifest.log_size(),
        next_offset: segment.start_offset.0,
        end_offset: segment.end_offset.0,
    };
    let mut unchecked = Vec::new();
    let mut downloaded = 0;
    while downloaded < manifest.log_size() {
        let range = manifest.stored_range(downloaded..downloaded + DOWNLOAD_BYTES);
        let stored = store
            .get(key, Some(range.stored), TIMEOUT)
            .await
            .map_err(|error| Damage::of_store(key, error))?;
        let before = unchecked.len();
        if manifest.is_compressed() {
            unchecked.extend(decompress(&stored).map_err(|error| Damage::new(Kind::Corrupt, key, error))?);
        } else {
            unchecked.extend_from_slice(&stored);
        }
        if (unchecked.len() - before) as u64 != range.plain.end - downloaded {
            return Err(Damage::new(
                Kind::Corrupt,
                key,
                format!("the chunks from byte {downloaded} on have a wrong size"),
            ));
        }
        downloaded = range.plain.end;
        let outcome = walk.check(&unchecked);
        let checked = outcome
            .map_err(|why| Damage::new(Kind::Corrupt, key, format!("at byte {}: {why}", walk.position)))?;
        unchecked.drain(..checked);
    }
    if !unchecked.is_empty() {
        return Err(Damage::new(
            Kind::Corrupt,
            key,
            format!("at byte {}: the last batch is cut off", walk.position),
        ));
    }
    Ok(())
}

/// How far the batches of a segment are checked.
struct Walk {
    position: u64,
    size: u64,
    next_offset: i64,
    end_offset: i64,
}

impl Walk {
    /// Checks the whole batches at the start of `bytes`, and returns their size. A topic that was once compacted has gaps
    /// between its offsets, so they need only rise.
    fn check(&mut self, bytes: &[u8]) -> Result<usize, String> {
        let mut rest = bytes;
        while let Some(header) = Header::parse(rest).map_err(|error| error.to_string())? {
            if self.position + header.size() as u64 > self.size {
                return Err("the batch reaches beyond the end of the segment".to_owned());
            }
            let Some(whole) = rest.split_off(..header.size()) else { break };
            Batch::exact(whole).and_then(|batch| batch.verify_crc()).map_err(|error| error.to_string())?;
            let first = header.base_offset().0;
            let last = first.saturating_add(header.last_offset_delta().into());
            if first < self.next_offset || last < first || last > self.end_offset {
                return Err(format!(
                    "the batch has the offsets {first} to {last}, outside of {} to {}",
                    self.next_offset, self.end_offset
                ));
            }
            self.next_offset = last.saturating_add(1);
            self.position += whole.len() as u64;
        }
        Ok(bytes.len() - rest.len())
    }
}
