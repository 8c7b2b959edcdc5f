//! Log files through rotation, truncation and restarts.

use std::fs;
use std::path::Path;

use connect_api::testing::{SourceTest, run};
use connect_local::TailSource;

use crate::{append, assert_warnings, values};

async fn start(folder: &Path, pattern: &str, more: &[(&str, &str)]) -> SourceTest {
    let paths = folder.join(pattern);
    let config = [("paths", paths.to_str().unwrap()), ("topic", "logs"), ("scan.interval.ms", "1")];
    SourceTest::start::<TailSource>(&[&config, more].concat()).await.unwrap()
}

async fn take(source: &mut SourceTest, count: usize) -> Vec<String> {
    let mut lines = values(&source.take(count).await.unwrap());
    lines.sort();
    lines
}

async fn assert_idle(source: &mut SourceTest) {
    let polled = source.poll().await.unwrap();
    assert!(polled.iter().all(|item| item.record.is_none()), "{polled:?}");
}

#[test]
fn a_rotation_while_the_task_is_down_loses_and_doubles_nothing() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("app.log");
        append(&log, "a\nb\n");
        append(&folder.path().join("app.log.2.gz"), "compressed\n");
        let mut source = start(folder.path(), "app.log*", &[]).await;
        let first = source.take(1).await.unwrap();
        assert_eq!(first[0].key.value.as_str(), log.to_str());
        source.commit().await.unwrap();
        append(&log, "c\n");
        fs::rename(&log, folder.path().join("app.log.1")).unwrap();
        append(&log, "d\n");
        source.crash().await.unwrap();
        assert_eq!(take(&mut source, 3).await, ["b", "c", "d"]);
        assert_idle(&mut source).await;
    });
}

#[test]
fn a_deleted_file_is_read_to_its_last_byte() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("app.log");
        append(&log, "a\n");
        let mut source = start(folder.path(), "app.log", &[("close.idle.ms", "1")]).await;
        assert_eq!(take(&mut source, 1).await, ["a"]);
        append(&log, "b\nunfinished");
        fs::remove_file(&log).unwrap();
        append(&log, "c\n");
        assert_eq!(take(&mut source, 3).await, ["b", "c", "unfinished"]);
    });
}

#[test]
fn a_rewritten_file_is_read_from_its_start_even_if_it_is_longer() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("app.log");
        append(&log, "old\n");
        let mut source = start(folder.path(), "*.log", &[]).await;
        assert_eq!(take(&mut source, 1).await, ["old"]);
        fs::write(&log, "while it runs\n").unwrap();
        assert_eq!(take(&mut source, 1).await, ["while it runs"]);
        assert_warnings(&source, &["was truncated"]);
        source.commit().await.unwrap();
        fs::write(&log, "while the task is down\n").unwrap();
        source.crash().await.unwrap();
        assert_eq!(take(&mut source, 1).await, ["while the task is down"]);
        assert_warnings(&source, &["was truncated"]);
    });
}

#[test]
fn a_hole_is_skipped() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        append(&folder.path().join("app.log"), "\0".repeat(100) + "after\n");
        let mut source = start(folder.path(), "*.log", &[("record.max.bytes", "16")]).await;
        assert_eq!(take(&mut source, 1).await, ["after"]);
        assert_warnings(&source, &[]);
    });
}

#[test]
fn the_lines_of_a_stack_trace_are_one_record() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        append(&folder.path().join("app.log"), "1 error\n  at a\n  at b\n2 last\n  at c\n");
        let joined = [("multiline.start.pattern", r"^\d"), ("multiline.timeout.ms", "1")];
        let mut source = start(folder.path(), "*.log", &joined).await;
        assert_eq!(take(&mut source, 1).await, ["1 error\n  at a\n  at b"]);
        source.restart().await.unwrap();
        assert_eq!(take(&mut source, 1).await, ["2 last\n  at c"]);
    });
}

#[test]
fn more_files_than_may_be_open_are_all_followed() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let mut source = start(folder.path(), "**/*.log", &[]).await;
        for round in 0..2 {
            let lines = Vec::from_iter((100..400).map(|file| format!("{round} {file}")));
            lines.iter().for_each(|line| {
                append(&folder.path().join(format!("{}.log", &line[2..])), format!("{line}\n"))
            });
            assert_eq!(take(&mut source, lines.len()).await, lines);
        }
    });
}

#[test]
fn a_file_is_read_to_its_end_under_a_name_that_does_not_match() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("app.log");
        append(&log, "a\n");
        append(&folder.path().join("other.txt"), "never followed\n");
        let mut source = start(folder.path(), "app.log", &[("close.idle.ms", "1")]).await;
        assert_eq!(take(&mut source, 1).await, ["a"]);
        source.commit().await.unwrap();
        append(&log, "while down\n");
        fs::rename(&log, folder.path().join("app.log.1")).unwrap();
        source.crash().await.unwrap();
        assert_eq!(take(&mut source, 1).await, ["while down"]);
        append(&log, "b\n");
        assert_eq!(take(&mut source, 1).await, ["b"]);
        // Each empty poll waits longer than the idle time, so the files are closed.
        for _ in 0..4 {
            assert_idle(&mut source).await;
        }
        append(&log, "while closed\n");
        fs::rename(&log, folder.path().join("app.log.2")).unwrap();
        append(&log, "c\n");
        assert_eq!(take(&mut source, 2).await, ["c", "while closed"]);
        source.restart().await.unwrap();
        for _ in 0..2 {
            assert_idle(&mut source).await;
        }
        assert_warnings(&source, &[]);
    });
}

#[test]
fn the_status_names_a_pattern_without_files_and_a_line_in_pieces() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let mut source =
            start(folder.path(), "*.log", &[("record.max.bytes", "16"), ("encoding", "GBK")]).await;
        assert_idle(&mut source).await;
        assert_warnings(&source, &["no file matches"]);
        append(&folder.path().join("app.log"), [b"a", &b"\xd6\xd0".repeat(9)[..], b"\n"].concat());
        assert_eq!(take(&mut source, 2).await, ["a中中中中中中中", "中中"]);
        assert_warnings(&source, &["longer than record.max.bytes"]);
    });
}

#[test]
fn a_file_behind_a_link_is_read_to_its_end_after_a_rotation() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("pod/0");
        fs::create_dir(folder.path().join("pod")).unwrap();
        append(&target, "a\n");
        std::os::unix::fs::symlink("pod/0", folder.path().join("app.log")).unwrap();
        let mut source = start(folder.path(), "*.log", &[("close.idle.ms", "1")]).await;
        assert_eq!(take(&mut source, 1).await, ["a"]);
        source.commit().await.unwrap();
        append(&target, "b\n");
        fs::rename(&target, folder.path().join("pod/0.old")).unwrap();
        append(&target, "c\nunfinished");
        source.crash().await.unwrap();
        assert_eq!(take(&mut source, 2).await, ["b", "c"]);
        for _ in 0..4 {
            assert_idle(&mut source).await;
        }
        assert_warnings(&source, &["until it gets a line end"]);
    });
}

#[test]
fn a_file_that_leaves_while_the_task_is_down_is_read_or_reported() {
    for (first_lines, target, expected, warnings) in [
        (1, "logs/old/app.log.1", &["last", "new"][..], &[][..]),
        (0, "logs/old/app.log.1", &["last", "new"], &[]),
        (1, "elsewhere", &["new"], &["moved away"]),
    ] {
        run(async {
            let folder = tempfile::tempdir().unwrap();
            fs::create_dir_all(folder.path().join("logs/old")).unwrap();
            let log = folder.path().join("logs/app.log");
            append(&log, "first\n".repeat(first_lines));
            let mut source = start(folder.path(), "logs/*.log*", &[]).await;
            take(&mut source, first_lines).await;
            assert_idle(&mut source).await;
            source.restart().await.unwrap();
            append(&log, "last\n");
            fs::rename(&log, folder.path().join(target)).unwrap();
            append(&log, "new\n");
            assert_eq!(take(&mut source, expected.len()).await, expected);
            assert_warnings(&source, warnings);
        });
    }
}

/// Each rotation deletes the oldest file, whose inode the new one may get.
#[test]
fn only_a_rotation_that_deletes_unread_lines_gives_a_warning() {
    testkit::fuzzing::each_seed(12, |random| {
        run(async {
            let folder = tempfile::tempdir().unwrap();
            let log = folder.path().join("app.log");
            let rotated = folder.path().join("app.log.1");
            append(&log, "start\n");
            let pattern = if random.one_in(2) { "app.log" } else { "app.log*" };
            let idle = if random.one_in(2) { "1" } else { "60000" };
            let mut source = start(folder.path(), pattern, &[("close.idle.ms", idle)]).await;
            take(&mut source, 1).await;
            for round in 0..6 {
                if random.one_in(2) {
                    source.restart().await.unwrap();
                }
                let lines = [format!("{round} last"), format!("{round} new")];
                append(&log, format!("{}\n", lines[0]));
                fs::rename(&log, &rotated).unwrap();
                append(&log, format!("{}\n", lines[1]));
                assert_eq!(take(&mut source, 2).await, lines);
                for _ in 0..random.below(3) {
                    assert_idle(&mut source).await;
                }
                assert_warnings(&source, &[]);
            }
            source.restart().await.unwrap();
            append(&log, "lost\n");
            fs::remove_file(&log).unwrap();
            append(&log, "after\n");
            assert_eq!(take(&mut source, 1).await, ["after"]);
            assert_warnings(&source, &["may be missing"]);
        });
    });
}

#[test]
fn an_empty_file_with_the_inode_of_a_deleted_one_is_no_gap() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("app.log");
        let rotated = folder.path().join("app.log.1");
        append(&log, "a\n");
        let mut source = start(folder.path(), "app.log", &[]).await;
        take(&mut source, 1).await;
        source.restart().await.unwrap();
        fs::rename(&log, &rotated).unwrap();
        append(&log, "b\n");
        take(&mut source, 1).await;
        source.restart().await.unwrap();
        fs::rename(&log, folder.path().join("app.log.2")).unwrap();
        fs::write(&rotated, "").unwrap();
        fs::rename(&rotated, &log).unwrap();
        for _ in 0..2 {
            assert_idle(&mut source).await;
            assert_warnings(&source, &[]);
            source.restart().await.unwrap();
        }
    });
}

#[test]
fn a_file_behind_a_link_is_found_without_an_offset() {
    run(async {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("0.log");
        append(&log, "");
        std::os::unix::fs::symlink(&log, folder.path().join("pod.log")).unwrap();
        let mut source = start(folder.path(), "pod.log", &[]).await;
        assert_idle(&mut source).await;
        source.restart().await.unwrap();
        append(&log, "a\n");
        fs::rename(&log, folder.path().join("0.log.20260101-120000")).unwrap();
        append(&log, "b\n");
        assert_eq!(take(&mut source, 2).await, ["a", "b"]);
        assert_warnings(&source, &[]);
    });
}
