//! The file source and the file sink.

use connect_api::testing::{SinkTest, SourceTest, run};
use connect_api::{Data, Record};
use connect_local::{FileSink, FileSource};

use crate::{append, values};

#[test]
fn the_source_waits_for_its_file_and_resumes_after_text_that_is_not_ascii() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("in.txt");
        let mut source = SourceTest::start::<FileSource>(&[("file", path.to_str().unwrap()), ("topic", "t")])
            .await
            .unwrap();
        assert_eq!(source.poll().await.unwrap(), []);
        append(&path, "\u{feff}Lübeck 中文\r\n\nsecond\nunfin");
        assert_eq!(values(&source.take(2).await.unwrap()), ["Lübeck 中文", ""]);
        source.commit().await.unwrap();
        source.crash().await.unwrap();
        assert_eq!(values(&source.take(1).await.unwrap()), ["second"]);
        assert_eq!(source.poll().await.unwrap(), []);
        append(&path, b"ished caf\xe9 \x80\n");
        assert_eq!(values(&source.take(1).await.unwrap()), ["unfinished café €"]);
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
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "torn\né\nnull\n7\n");
    });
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
