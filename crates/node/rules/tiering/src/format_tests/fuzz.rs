//! Random values survive encoding, and damaged input gives an error or a value that keeps the decoder's promises.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use platform::Random;
use records::{Codec, Compression, compression};
use testkit::fuzzing::{each_seed, mutate, mutate_text, peak_of, pick, random_bytes};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition, Uuid};

use super::{COMPRESSED_LOG, COMPRESSED_MANIFEST, PLAIN_MANIFEST, kafka_records, slice};
use crate::layout::{IndexKind, Manifest, ObjectKeys, ObjectKind, ParsedKey, decompress, parse_key};
use crate::{Change, MetadataRecord, RemoteSegment, SegmentState, metadata_partition};

const STATES: [SegmentState; 4] = [
    SegmentState::CopyStarted,
    SegmentState::CopyFinished,
    SegmentState::DeleteStarted,
    SegmentState::DeleteFinished,
];
const STRANGE: &[&str] = &["0", "-1", "4294967295", "null", "\"", "{", "/", "-", ".", "é"];

fn random_partition(random: &mut Random) -> TopicIdPartition {
    TopicIdPartition { topic_id: Uuid(random.bytes16()), partition: random.below(1 << 31) as i32 }
}

fn random_segment(random: &mut Random) -> RemoteSegment {
    let start_offset = Offset(random.below(1 << 62) as i64);
    let epochs =
        (0..=random.below(3) as i32).map(|index| (LeaderEpoch(3 * index), start_offset.plus(index.into())));
    RemoteSegment {
        id: Uuid(random.bytes16()),
        start_offset,
        end_offset: start_offset.plus(random.below(1000) as i64),
        max_timestamp_ms: random.next_u64() as i64,
        size: *pick(&[1, 4 << 20, 8 << 20, random.below(1 << 31) as u32], random),
        state: *pick(&STATES, random),
        is_transaction_index_empty: random.one_in(2),
        epochs: epochs.collect(),
        custom_metadata: None,
    }
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    let mut frame = Vec::new();
    compression::compress(Compression::new(Codec::Zstd), bytes, &mut frame).unwrap();
    frame
}

/// The plugin's list of frame sizes, with differences of `width` bytes.
fn size_list(sizes: &[u32], width: usize) -> Vec<u8> {
    let (last, others) = sizes.split_last().unwrap();
    let mut list = (sizes.len() as u32).to_be_bytes().to_vec();
    if let Some(base) = others.iter().min() {
        list.extend(base.to_be_bytes());
        list.push(width as u8);
        list.extend(others.iter().flat_map(|size| (size - base).to_be_bytes().into_iter().skip(4 - width)));
    }
    list.extend(last.to_be_bytes());
    list
}

fn compressed_manifest(log_size: usize, chunk_size: usize, size_list: &[u8]) -> Vec<u8> {
    let mut manifest: serde_json::Value = serde_json::from_slice(COMPRESSED_MANIFEST).unwrap();
    manifest["chunkIndex"]["originalFileSize"] = log_size.into();
    manifest["chunkIndex"]["originalChunkSize"] = chunk_size.into();
    manifest["chunkIndex"]["transformedChunks"] = STANDARD.encode(zstd(size_list)).into();
    manifest.to_string().into_bytes()
}

#[test]
fn records_survive_encoding() {
    each_seed(300, |random| {
        let custom_metadata = random.one_in(2).then(|| random_bytes(200, random).into());
        let change = match random.below(3) {
            0 => Change::Add(RemoteSegment { custom_metadata, ..random_segment(random) }),
            1 => Change::Update { id: random.uuid(), state: *pick(&STATES, random), custom_metadata },
            _ => Change::PartitionDeletion { state: random.below(3) as i8 },
        };
        let record = MetadataRecord {
            topic: "t".repeat(1 + random.below(249) as usize),
            partition: random_partition(random),
            broker: NodeId(random.below(1000) as i32),
            event_ms: random.next_u64() as i64,
            change,
        };
        assert!((0..7).contains(&metadata_partition(&record.partition, 7)));
        assert_eq!(MetadataRecord::decode(&record.encode()), Ok(record));
    });
}

#[test]
fn damaged_records_are_refused_or_usable() {
    let records = kafka_records();
    each_seed(2000, |random| {
        let value = mutate(&pick(&records, random).1, random);
        let (decoded, peak) = peak_of(|| MetadataRecord::decode(&value));
        assert!(peak <= 4096 + 64 * value.len(), "{peak} bytes");
        if let Ok(record) = decoded {
            assert_eq!(MetadataRecord::decode(&record.encode()), Ok(record));
        }
    });
}

#[test]
fn keys_parse_to_their_parts_and_damaged_ones_to_nothing_else() {
    each_seed(500, |random| {
        let prefix = *pick(&["", "a/", "a.b-", "é/x/"], random);
        let topic = *pick(&["t", "-", "a.log", "a-AAAAAAAAAAAAAAAAAAAAAA"], random);
        let partition = random_partition(random);
        let mut segment = random_segment(random);
        let key = ObjectKeys::new(prefix, topic, &partition, &segment).indexes;
        let expected = ParsedKey {
            topic: topic.to_owned(),
            partition,
            start_offset: segment.start_offset,
            segment_id: segment.id,
            kind: ObjectKind::Indexes,
        };
        assert_eq!(parse_key(prefix, &key), Some(expected));
        let damaged = String::from_utf8_lossy(&mutate_text(&key, STRANGE, random)).into_owned();
        if let Some(parsed) = parse_key(prefix, &damaged) {
            segment.id = parsed.segment_id;
            segment.start_offset = parsed.start_offset;
            let keys = ObjectKeys::new(prefix, &parsed.topic, &parsed.partition, &segment);
            assert!([keys.log, keys.indexes, keys.manifest].contains(&damaged), "{damaged}");
        }
        segment.custom_metadata = Some(mutate(b"\x03\x00\x01\x08\x01\x03\x03a/\x02\x02\x02k", random).into());
        assert!(ObjectKeys::new(prefix, topic, &partition, &segment).log.ends_with(".log"));
    });
}

#[test]
fn plain_manifests_survive_encoding() {
    each_seed(200, |random| {
        let segment = random_segment(random);
        let sizes = [(); 5].map(|()| random.below(3) as u32 * 12);
        let manifest = Manifest::plain(segment.size, sizes);
        let encoded = manifest.encode("t", &random_partition(random), &segment, NodeId(1), 0);
        assert_eq!(Manifest::decode(&encoded).as_ref(), Ok(&manifest));
        // Kafka's plugin computes the object's size from the chunks.
        let json: serde_json::Value = serde_json::from_slice(&encoded).unwrap();
        let number = |name: &str| json["chunkIndex"][name].as_u64().unwrap();
        let whole_chunks = manifest.log_size().div_ceil(number("originalChunkSize")) - 1;
        let stored_size = whole_chunks * number("transformedChunkSize") + number("finalTransformedChunkSize");
        assert_eq!(stored_size, u64::from(segment.size));
        let mut position = 0;
        for (kind, size) in IndexKind::ALL.into_iter().zip(sizes.map(u64::from)) {
            assert_eq!(manifest.index_range(kind), (size > 0).then_some(position..position + size));
            position += size;
        }
        assert_eq!(manifest.stored_indexes_size(), position);
    });
}

#[test]
fn ranges_of_random_compressed_segments_have_their_bytes() {
    each_seed(60, |random| {
        let segment = [vec![0; 1 + random.below(300) as usize], random_bytes(1500, random)].concat();
        let chunk_size = *pick(&[segment.len(), 200, 50 + random.below(2000) as usize], random);
        let frames: Vec<Vec<u8>> = segment.chunks(chunk_size).map(zstd).collect();
        let sizes: Vec<u32> = frames.iter().map(|frame| frame.len() as u32).collect();
        let list = size_list(&sizes, 2 + random.below(3) as usize);
        let manifest = Manifest::decode(&compressed_manifest(segment.len(), chunk_size, &list)).unwrap();
        let start = random.below(segment.len() as u64);
        let end = start + 1 + random.below(1000);
        let range = manifest.stored_range(start..end);
        let end = end.min(segment.len() as u64);
        assert!(start - range.plain.start < chunk_size as u64 && range.plain.end - end < chunk_size as u64);
        assert_eq!(
            decompress(slice(&frames.concat(), &range.stored)).unwrap(),
            slice(&segment, &range.plain)
        );
    });
}

#[test]
fn damaged_manifests_are_refused_or_usable() {
    each_seed(600, |random| {
        let bytes = if random.one_in(3) {
            compressed_manifest(2627, 500, &mutate(&size_list(&[90, 300, 80, 70, 60, 5], 1), random))
        } else {
            let manifest = pick(&[PLAIN_MANIFEST, COMPRESSED_MANIFEST], random);
            mutate_text(str::from_utf8(manifest).unwrap(), STRANGE, random)
        };
        let (decoded, peak) = peak_of(|| Manifest::decode(&bytes));
        assert!(peak <= 1 << 20, "{peak} bytes");
        let Ok(manifest) = decoded else { return };
        let start = random.below(3000);
        let range = manifest.stored_range(start..*pick(&[0, start + 1, u64::MAX], random));
        assert!(range.stored.end <= manifest.stored_log_size() && range.plain.end <= manifest.log_size());
        assert_eq!(range.stored.is_empty(), range.plain.is_empty());
    });
}

#[test]
fn damaged_frames_take_bounded_memory() {
    each_seed(300, |random| {
        let frames = mutate(COMPRESSED_LOG, random);
        let (content, peak) = peak_of(|| decompress(&frames));
        assert!(peak <= (16 << 20) + 4 * content.map_or(0, |content| content.len()), "{peak} bytes");
    });
}
