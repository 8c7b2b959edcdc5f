//! Fuzz test that opens metadata directories with a corrupted log, snapshot, quorum-state file or bootstrap file. The
//! quorum may fail to open, stop with an error, or run normally, but it must never panic or use excessive memory. Logs
//! written by both Barnabas and Apache Kafka are tested.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use actor::config::{Limits, Listener, LogDirectoryConfig, NodeConfig, Settings};
use actor::event::{Effect, Event};
use metadata::configs::StaticConfig;
use metadata::controller::{LogEnd, LogReport};
use metadata::features::MetadataVersion;
use platform::memory::MemoryFileSystem;
use platform::{FileSystem, Random, Time};
use quorum::format::{FormatOptions, InitialVoters, bootstrap, format};
use quorum::log_report_format::{REPORTS_MAX, decode, encode};
use quorum::{Quorum, QuorumOptions};
use raft::{Endpoint, ReplicaKey, VersionRange, Voter};
use records::{Batch, Batches};
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, peak_of, pick, random_bytes};
use testkit::login_frames::{damaged_login, is_forbidden};
use types::{NodeId, TopicIdPartition, Uuid};

use crate::secured;

const DIRECTORY: &str = "/data";
const LOG_DIRECTORY: &str = "/data/__cluster_metadata-0";
const FIRST_SEGMENT: &str = "/data/__cluster_metadata-0/00000000000000000000.log";
const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAAAw";
const KAFKAS: &[u8] = include_bytes!("../../../rules/metadata/testdata/kafka-metadata.log");

/// The limit on peak memory usage: enough for the log's read buffers (8 MiB) and their decoded content.
const MEMORY_MAX: usize = 64 << 20;

fn directory_id() -> Uuid {
    Uuid::from_halves(0x1234_5678_9abc_4def, 0x0123_4567_89ab_cdef)
}

fn format_directory(files: &MemoryFileSystem) {
    let endpoint = Endpoint { listener: "CONTROLLER".into(), host: "localhost".into(), port: 9093 };
    let key = ReplicaKey::new(NodeId(1), directory_id());
    let voter = Voter { key, endpoints: vec![endpoint], supported: VersionRange::OURS };
    let version = MetadataVersion::LATEST_PRODUCTION;
    let options = FormatOptions {
        node_id: NodeId(1),
        cluster_id: CLUSTER.into(),
        directories: vec![(PathBuf::from(DIRECTORY), directory_id())],
        metadata_directory: PathBuf::from(DIRECTORY),
        voters: InitialVoters::Dynamic(vec![voter]),
        records: bootstrap(version, &[]),
        metadata_version: version,
        wall_ms: 1,
    };
    format(files, &options).unwrap();
}

fn options(files: &MemoryFileSystem, seed: u64) -> QuorumOptions {
    let given: BTreeMap<String, String> = [
        ("process.roles", "controller"),
        ("node.id", "1"),
        ("controller.quorum.bootstrap.servers", "localhost:9093"),
        ("listeners", "CONTROLLER://:9093"),
        ("controller.listener.names", "CONTROLLER"),
        ("log.dirs", DIRECTORY),
        ("metadata.log.max.record.bytes.between.snapshots", "500"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
    let config = StaticConfig::parse(&given).unwrap();
    let node = NodeConfig {
        node_id: NodeId(1),
        cluster_id: CLUSTER.into(),
        is_broker: false,
        is_controller: true,
        rack: None,
        listeners: vec![Listener {
            name: "CONTROLLER".into(),
            security_protocol: "PLAINTEXT".into(),
            advertised_host: "localhost".into(),
            advertised_port: 9093,
            is_controller: true,
        }],
        log_directories: vec![LogDirectoryConfig { path: PathBuf::from(DIRECTORY), id: directory_id() }],
        unusable_log_directories: Vec::new(),
        metadata_log_directory: PathBuf::from(DIRECTORY),
        shards: 0,
        properties: Arc::new(given),
        settings: Settings::default(),
        limits: Limits::default(),
    };
    QuorumOptions {
        node: Arc::new(node),
        config: Arc::new(config),
        file_system: Arc::new(files.clone()),
        random: Random::new(seed),
        previous_broker_epoch: -1,
    }
}

/// Opens the quorum and runs it for a few seconds. If it fails, returns the reason.
fn run(files: &MemoryFileSystem, seed: u64) -> Result<(), String> {
    let mut now = Time { monotonic_us: 0, wall_ms: 1_700_000_000_000 };
    let mut effects = Vec::new();
    let mut quorum =
        Quorum::open(options(files, seed), now, &mut effects).map_err(|error| error.to_string())?;
    let mut events = VecDeque::new();
    for turn in 0..60 {
        now = Time { monotonic_us: turn * 100_000, wall_ms: now.wall_ms + 100 };
        events.push_back(if turn == 59 { Event::Shutdown } else { Event::Tick });
        while let Some(event) = events.pop_front() {
            quorum.step(now, event, &mut effects);
            for effect in effects.drain(..) {
                if let Some(event) = carry_out(files, effect)? {
                    events.push_back(event);
                }
            }
        }
    }
    Ok(())
}

fn carry_out(files: &MemoryFileSystem, effect: Effect) -> Result<Option<Event>, String> {
    match effect {
        Effect::Flush { token, files: dirty, directories, .. } => {
            dirty.iter().for_each(|file| file.sync().unwrap());
            directories.iter().for_each(|path| files.sync_directory(path).unwrap());
            Ok(Some(Event::DiskDone { token, result: Ok(()) }))
        }
        Effect::WriteFile { token, path, content, .. } => {
            files.write_atomically(&path, &content).unwrap();
            Ok(Some(Event::DiskDone { token, result: Ok(()) }))
        }
        Effect::Fatal { reason } => Err(reason),
        _ => Ok(None),
    }
}

fn files_in(system: &MemoryFileSystem, directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in system.read_directory(directory).unwrap() {
        let path = directory.join(&entry.name);
        if entry.is_directory { found.extend(files_in(system, &path)) } else { found.push(path) }
    }
    found
}

/// Mutates one random batch in `bytes` and recomputes its checksum.
fn sealed(bytes: &[u8], random: &mut Random) -> Vec<u8> {
    let batches: Vec<Batch<'_>> = Batches::new(bytes).flatten().collect();
    let mut out = Vec::new();
    let chosen = random.below(batches.len().max(1) as u64) as usize;
    for (index, batch) in batches.iter().enumerate() {
        if index != chosen {
            out.extend_from_slice(batch.bytes());
            continue;
        }
        let mut head = batch.bytes()[..61].to_vec();
        if random.one_in(4) {
            let at = 21 + random.below(40) as usize;
            head[at] ^= 1 << random.below(8);
        }
        let payload = mutate(batch.payload(), random);
        let mut new = [head, payload].concat();
        let length = new.len() as i32 - 12;
        new[8..12].copy_from_slice(&length.to_be_bytes());
        let crc = records::crc32c(&new[21..]);
        new[17..21].copy_from_slice(&crc.to_be_bytes());
        out.extend(new);
    }
    out
}

fn damage(system: &MemoryFileSystem, random: &mut Random) {
    for _ in 0..=random.below(3) {
        let files = files_in(system, DIRECTORY.as_ref());
        let path: &PathBuf = pick(&files, random);
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let bytes = system.read(path).unwrap();
        let is_batches = name.ends_with(".log") || name.ends_with(".checkpoint");
        let new = match random.below(8) {
            0 => {
                system.remove_file(path).unwrap();
                continue;
            }
            1 => bytes[..random.below(bytes.len() as u64 + 1) as usize].to_vec(),
            2 => [bytes, random_bytes(200, random)].concat(),
            3 => {
                // Create a snapshot file whose content is really that of the log or of another file.
                let end = random.below(40);
                let snapshot = format!("{LOG_DIRECTORY}/{end:020}-{:010}.checkpoint", random.below(3));
                let other = system.read(pick::<PathBuf>(&files, random)).unwrap();
                system.write_atomically(snapshot.as_ref(), &sealed(&other, random)).unwrap();
                continue;
            }
            _ if is_batches => sealed(&bytes, random),
            _ if name.contains("properties") || name.contains("quorum-state") => {
                mutate_text(&String::from_utf8_lossy(&bytes).replace(',', ",\n"), STRANGE, random)
            }
            _ => mutate(&bytes, random),
        };
        system.write_atomically(path, &new).unwrap();
    }
}

#[test]
fn damaged_metadata_directories_never_cause_a_panic() {
    let mut ran = 0;
    each_seed(30, |random| {
        let seed = random.next_u64();
        let files = MemoryFileSystem::new(seed);
        format_directory(&files);
        run(&files, seed).expect("the directory is not damaged yet");
        if random.one_in(2) {
            files.write_atomically(FIRST_SEGMENT.as_ref(), KAFKAS).unwrap();
        }
        damage(&files, random);
        let (outcome, peak) = peak_of(|| run(&files, seed));
        assert!(peak <= MEMORY_MAX, "{peak} bytes");
        ran += u64::from(outcome.is_ok());
        // Reopening the quorum may succeed or return an error, but must not panic.
        let _ = run(&files, seed + 1);
    });
    assert!(ran > 0, "some damage is harmless");
}

#[test]
fn damaged_logins_never_reach_a_handler() {
    each_seed(30, |random| {
        let mut controller = secured::Controller::start(&secured::formatted(), secured::ALONE);
        for _ in 0..40 {
            let (connection, frames) = (controller.connect(), damaged_login(random, mutate));
            frames.iter().cloned().for_each(|bytes| controller.step(Event::Frame { connection, bytes }));
            controller.pass(100);
            assert!(controller.closed.contains(&connection), "{frames:?}");
            assert!(!controller.replies.drain(..).any(|reply| is_forbidden(&reply)), "{frames:?}");
        }
        controller.user("ann");
    });
}

fn log_reports(random: &mut Random) -> Vec<LogReport> {
    let count = *pick(&[0, 1, 5, REPORTS_MAX], random);
    let report = |_| {
        let end_offset = random.below(1 << 62);
        let epochs = 0..random.below(LogEnd::EPOCHS_MAX as u64 + 1);
        let log = LogEnd {
            end_offset: end_offset as i64,
            gapless_offset: random.below(end_offset + 1) as i64,
            epochs: epochs.map(|_| (random.next_u64() as i32, random.next_u64() as i64)).collect(),
            lost_end: None,
        };
        let topic_id = Uuid::from_halves(random.next_u64() as i64, random.next_u64() as i64);
        LogReport {
            id: TopicIdPartition { topic_id, partition: random.next_u64() as i32 },
            leader_epoch: random.next_u64() as i32,
            log: (!random.one_in(4)).then_some(log),
        }
    };
    (0..count).map(report).collect()
}

#[test]
fn log_reports_arrive_whole_or_not_at_all() {
    each_seed(100, |random| {
        let reports = log_reports(random);
        let bytes = encode(&reports);
        assert_eq!(decode(bytes.clone()), Some(reports));
        assert_eq!(decode(bytes.slice(..random.below(bytes.len() as u64) as usize)), None);
        assert_eq!(decode([&bytes[..], &[0]].concat().into()), None);
    });
}

#[test]
fn damaged_log_reports_never_cause_a_panic() {
    each_seed(300, |random| {
        let damaged = mutate(&encode(&log_reports(random)), random);
        let (decoded, peak) = peak_of(|| decode(damaged.into()));
        assert!(peak <= 1 << 20, "{peak} bytes");
        if let Some(reports) = decoded {
            assert_eq!(decode(encode(&reports)), Some(reports));
        }
    });
}
