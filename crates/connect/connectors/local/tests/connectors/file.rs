//! The file source and the file sink.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use connect_api::testing::{SinkTest, SourceTest, run};
use connect_api::{Data, Record, SourceOffset, Value};
use connect_local::{FileSink, FileSource};

use crate::{append, assert_warnings, values};

async fn start(path: &Path, more: &[(&str, &str)]) -> SourceTest {
    let config = [("file", path.to_str().unwrap()), ("topic", "t")];
    SourceTest::start::<FileSource>(&[&config, more].concat()).await.unwrap()
}

async fn take(source: &mut SourceTest, count: usize) -> Vec<String> {
    values(&source.take(count).await.unwrap())
}

#[test]
fn the_source_waits_for_its_file_and_resumes_after_text_that_is_not_ascii() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("in.txt");
        let mut source = SourceTest::start::<FileSource>(&[("file", path.to_str().unwrap()), ("topic", "t")])
            .await
            .unwrap();
        assert_eq!(source.poll().await.unwrap(), []);
        assert_warnings(&source, &["does not exist"]);
        append(&path, "\u{feff}Lübeck 中文\r\n\nsecond\nunfin");
        assert_eq!(values(&source.take(2).await.unwrap()), ["Lübeck 中文", ""]);
        source.commit().await.unwrap();
        source.crash().await.unwrap();
        assert_eq!(values(&source.take(1).await.unwrap()), ["second"]);
        assert_eq!(source.poll().await.unwrap(), []);
        append(&path, "ished café\n");
        assert_eq!(values(&source.take(1).await.unwrap()), ["unfinished café"]);
        assert_warnings(&source, &[]);
    });
}

#[test]
fn the_source_reads_the_encoding_that_it_is_told_and_does_not_guess() {
    let cases: [(&str, &[u8], &str); 7] = [
        ("GBK", b"\xd6\xd0\xce\xc4\r\n", "中文"),
        ("cp932", b"\x95\x5c\n", "表"),
        ("Big5", b"\xa4\xa4\n", "中"),
        ("windows-1251", b"\xe4\xe0\n", "да"),
        ("UTF-16LE", b"\x2d\x4e\n\0", "中"),
        ("GBK", "\u{feff}中\n".as_bytes(), "中"),
        ("", b"\xff\xfea\0\n\0", "a"),
    ];
    run(async {
        for (encoding, bytes, expected) in cases {
            let file = tempfile::NamedTempFile::new().unwrap();
            append(file.path(), bytes);
            let mut source = start(file.path(), &[("encoding", encoding)]).await;
            assert_eq!(take(&mut source, 1).await, [expected]);
            assert_warnings(&source, &[]);
        }
        let file = tempfile::NamedTempFile::new().unwrap();
        append(file.path(), b"a\0\n\0");
        let error = start(file.path(), &[]).await.take(1).await.unwrap_err();
        assert!(error.is_permanent() && error.message().contains("without a byte order mark"), "{error}");
        for unsupported in ["ISO-2022-JP", "ISO-2022-KR", "EBCDIC"] {
            assert!(
                SourceTest::start::<FileSource>(&[("topic", "t"), ("encoding", unsupported)]).await.is_err()
            );
        }
    });
}

#[test]
fn the_source_stops_at_the_line_that_is_not_in_its_encoding() {
    run(async {
        let file = tempfile::NamedTempFile::new().unwrap();
        append(file.path(), b"good\nbad \xff\nlast\n");
        for (encoding, replaced) in [("GBK", "bad \u{fffd}"), ("", "bad ÿ")] {
            let mut source = start(file.path(), &[("encoding", encoding)]).await;
            assert_eq!(take(&mut source, 1).await, ["good"]);
            let error = source.take(1).await.unwrap_err();
            assert!(error.is_permanent() && error.message().contains("The line at byte 5"), "{error}");
            let mut source =
                start(file.path(), &[("encoding", encoding), ("encoding.errors", "replace")]).await;
            assert_eq!(take(&mut source, 3).await, ["good", replaced, "last"]);
            assert_warnings(&source, &[]);
        }
    });
}

#[test]
fn the_source_reads_a_truncated_file_from_its_start() {
    run(async {
        let file = tempfile::NamedTempFile::new().unwrap();
        append(file.path(), "a\nb\nunfinished");
        let mut source = start(file.path(), &[("batch.size", "1")]).await;
        assert_eq!(take(&mut source, 1).await, ["a"]);
        fs::write(file.path(), "longer than the former content\n").unwrap();
        assert_eq!(take(&mut source, 3).await, ["b", "unfinished", "longer than the former content"]);
        assert_warnings(&source, &["was truncated"]);
        source.commit().await.unwrap();
        fs::write(file.path(), "short\n").unwrap();
        source.crash().await.unwrap();
        assert_eq!(take(&mut source, 1).await, ["short"]);
        assert_warnings(&source, &["is shorter than the stored offset"]);
        source.commit().await.unwrap();
        fs::write(file.path(), "longer again\n").unwrap();
        source.crash().await.unwrap();
        assert_eq!(take(&mut source, 1).await, ["longer again"]);
        assert_warnings(&source, &["was replaced while the task was stopped"]);
    });
}

#[test]
fn the_source_finishes_a_renamed_file_and_goes_on_with_its_successor() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let [path, rotated] = ["in", "in.1"].map(|name| folder.path().join(name));
        append(&path, "a\n");
        let mut source = start(&path, &[]).await;
        assert_eq!(take(&mut source, 1).await, ["a"]);
        fs::rename(&path, &rotated).unwrap();
        append(&path, "");
        assert_eq!(source.poll().await.unwrap(), []);
        append(&rotated, "b\nunfinished");
        append(&path, "c\n");
        assert_eq!(take(&mut source, 3).await, ["b", "unfinished", "c"]);
        assert_warnings(&source, &["was replaced"]);
    });
}

#[test]
fn the_source_repeats_nothing_of_a_file_that_is_saved_again_with_more_lines() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let [path, saved] = ["in", "saved"].map(|name| folder.path().join(name));
        append(&path, "a\n");
        let mut source = start(&path, &[]).await;
        assert_eq!(take(&mut source, 1).await, ["a"]);
        fs::write(&path, "").unwrap();
        assert_eq!(source.poll().await.unwrap(), []);
        append(&path, "a\nb\n");
        assert_eq!(take(&mut source, 1).await, ["b"]);
        append(&saved, "a\nb\nc\nunfinished");
        fs::rename(&saved, &path).unwrap();
        assert_eq!(take(&mut source, 1).await, ["c"]);
        assert_warnings(&source, &[]);
        fs::File::open(&path).unwrap().set_modified(UNIX_EPOCH).unwrap();
        assert_eq!(source.poll().await.unwrap(), []);
        assert_warnings(&source, &["until it gets a line end"]);
    });
}

#[test]
fn the_sink_does_not_write_into_a_deleted_file() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("out.txt");
        let mut sink = SinkTest::start::<FileSink>(&[("file", path.to_str().unwrap())]).await.unwrap();
        sink.put([Record::new("t".into(), "a")]).await.unwrap();
        fs::remove_file(&path).unwrap();
        sink.put([Record::new("t".into(), "b")]).await.unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "b\n");
    });
}

#[test]
fn the_source_reads_a_named_pipe_without_waiting_for_a_writer() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &path, 0o600.into()).unwrap();
        let mut source = SourceTest::start::<FileSource>(&[("file", path.to_str().unwrap()), ("topic", "t")])
            .await
            .unwrap();
        assert_eq!(source.poll().await.unwrap(), []);
        append(&path, "piped\n");
        assert_eq!(values(&source.take(1).await.unwrap()), ["piped"]);
        source.commit().await.unwrap();
        assert!(source.offsets().is_empty());
    });
}

#[test]
fn the_sink_ends_an_unfinished_line_and_appends() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("out.txt");
        append(&path, "torn");
        let mut sink = SinkTest::start::<FileSink>(&[("file", path.to_str().unwrap())]).await.unwrap();
        sink.put([Data::from("é"), Data::NULL, Data::from(7)].map(|value| Record::new("t".into(), value)))
            .await
            .unwrap();
        sink.restart().await.unwrap();
        assert_eq!(sink.committed("t", 0), Some(3));
        assert_eq!(fs::read_to_string(&path).unwrap(), "torn\né\nnull\n7\n");
    });
}

#[test]
fn the_sink_writes_milliseconds_unless_rounding_is_accepted() {
    for (accepted, fraction) in [("", ".001"), ("rounding", "")] {
        let file = tempfile::NamedTempFile::new().unwrap();
        run(async {
            let keys = [("file", file.path().to_str().unwrap()), ("barnabas.accept.losses", accepted)];
            let mut sink = SinkTest::start::<FileSink>(&keys).await.unwrap();
            sink.put([Record::new("t".into(), Data::schemaless(Value::Timestamp(1001)))]).await.unwrap();
        });
        assert_eq!(
            fs::read_to_string(file.path()).unwrap(),
            format!("Thu Jan 01 00:00:01{fraction} UTC 1970\n")
        );
    }
}

#[test]
fn the_sink_commits_nothing_after_a_failed_write() {
    run(async {
        let mut sink = SinkTest::start::<FileSink>(&[("file", "/dev/full")]).await.unwrap();
        let error = sink.put([Record::new("t".into(), "lost")]).await.unwrap_err();
        assert!(error.message().contains("cannot write to /dev/full"), "{error}");
        assert!(sink.commit().await.is_err());
    });
}

#[test]
fn the_source_notices_another_file_with_a_line_end_at_its_offset() {
    run(async {
        let file = tempfile::NamedTempFile::new().unwrap();
        append(file.path(), "old\n".repeat(20) + "end\n");
        let mut source = start(file.path(), &[]).await;
        take(&mut source, 20).await;
        source.restart().await.unwrap();
        assert_eq!(take(&mut source, 1).await, ["end"]);
        assert_warnings(&source, &[]);
        source.restart().await.unwrap();
        fs::write(file.path(), "top\n".to_owned() + &"new\n".repeat(30)).unwrap();
        assert_eq!(take(&mut source, 1).await, ["top"]);
        assert_warnings(&source, &["was replaced while the task was stopped"]);
    });
}

#[test]
fn neither_an_edit_after_the_offset_nor_an_altered_offset_is_a_gap() {
    run(async {
        let file = tempfile::NamedTempFile::new().unwrap();
        append(file.path(), "one\n".repeat(20));
        let mut source = start(file.path(), &[]).await;
        take(&mut source, 1).await;
        source.restart().await.unwrap();
        fs::write(file.path(), "one\ntwo\n").unwrap();
        assert_eq!(take(&mut source, 1).await, ["two"]);
        assert_warnings(&source, &[]);
        let (partition, offset) = source.offsets().pop_first().unwrap();
        assert!(offset.to_json().keys().all(|name| name == "position" || name.starts_with("barnabas.")));
        for (position, line) in [(4, "two"), (5, "wo")] {
            source.set_offset(partition.clone(), SourceOffset::number("position", position));
            source.crash().await.unwrap();
            assert_eq!(take(&mut source, 1).await, [line]);
            assert!(!source.warnings().concat().contains("Gap"));
        }
        assert_warnings(&source, &["ends at the stored offset 5"]);
    });
}
