//! Warnings and their acknowledgements across stops, restarts, moves and later processes.

use std::sync::Arc;

use client::{Producer, ProducerConfig, ProducerRecord};
use connect_cluster::{Herder, State, TargetState};

use crate::counter::{copies, health};
use crate::failures::{changed, standalone};
use crate::workers::{Workers, counter, node, until};

const GAP: &str = "Gap in the input: rows are missing";

/// Waits until the whole status has these open and acknowledged warnings.
async fn until_shown(herder: &Herder, name: &str, open: &[&str], acknowledged: &[&str]) {
    until(&format!("{open:?} and the acknowledged {acknowledged:?}"), async || {
        let status = herder.connector_status(name).await.ok()?;
        let all = || status.tasks.iter().chain([&status.connector]).map(|job| &job.warnings);
        let has_open = all().flat_map(|warnings| &warnings.open).eq(open);
        (has_open && all().flat_map(|warnings| &warnings.acknowledged).eq(acknowledged)).then_some(())
    })
    .await;
}

async fn until_running(herder: &Herder, name: &str, starts: u32) {
    until("a start", async || {
        let is_running = herder.task_status(name, 0).await.ok()?.state == State::Running;
        (is_running && copies(name, 0).started == starts).then_some(())
    })
    .await;
}

async fn stop(herder: &Herder, name: &str) {
    herder.set_target_state(name, TargetState::Stopped).await.unwrap();
    until("the stop", async || herder.connector_status(name).await.ok()?.tasks.is_empty().then_some(()))
        .await;
}

#[tokio::test]
async fn a_warning_stays_until_it_is_acknowledged_and_returns_if_it_gets_worse() {
    const NAME: &str = "lossy";
    let node = node();
    let workers = Arc::<Workers>::default();
    workers.start(&node, "a", "").await.unwrap();
    let herder = workers.get("a");
    herder.put_connector(NAME, counter(NAME, 1)).await.unwrap();
    until_running(&herder, NAME, 1).await;
    health(NAME, 0).report_gap("gap", "rows are missing");
    health(NAME, 0).count_loss("loss", 2, "Rounded.");
    health(NAME, 0).warn("slot", "the slot is full");
    let all = [GAP, "Rounded. Count so far: 2.", "the slot is full"];

    herder.restart_task(NAME, 0).await.unwrap();
    until_running(&herder, NAME, 2).await;
    health(NAME, 0).warn("slot", "the slot is full");
    until_shown(&herder, NAME, &all, &[]).await;
    stop(&herder, NAME).await;
    until_shown(&herder, NAME, &all, &[]).await;

    let ids = herder.connector_status(NAME).await.unwrap().connector.warnings.ids;
    let unknown = [ids[0].clone(), "0".to_owned()];
    assert_eq!(herder.acknowledge_warnings(NAME, Some(&unknown), false).await.unwrap_err().status(), 404);
    workers.start(&node, "b", "").await.unwrap();
    let follower = workers.get("b");
    follower.acknowledge_warnings(NAME, Some(&ids[1..]), false).await.unwrap();
    until_shown(&herder, NAME, &all[..1], &all[1..]).await;
    follower.acknowledge_warnings(NAME, None, false).await.unwrap();

    workers.stop("a").await;
    let herder = follower;
    herder.set_target_state(NAME, TargetState::Started).await.unwrap();
    until_running(&herder, NAME, 3).await;
    let health = health(NAME, 0);
    health.warn("slot", "the slot is full");
    health.report_open_gap("gap", "rows are missing");
    until_shown(&herder, NAME, &[], &all).await;
    assert_eq!(herder.task_metrics()[0].warnings, 0);

    health.report_gap("gap", "rows are missing");
    health.count_loss("loss", 1, "Rounded.");
    health.warn("slot", "the disk is full");
    until_shown(&herder, NAME, &[GAP, "Rounded. Count so far: 3.", "the disk is full"], &[]).await;
    assert_eq!(herder.task_metrics()[0].warnings, 3);

    herder.acknowledge_warnings(NAME, None, true).await.unwrap();
    health.count_loss("loss", 1, "Rounded.");
    health.clear_warning("slot");
    // This stores the warnings at once.
    herder.acknowledge_warnings(NAME, Some(&[]), false).await.unwrap();
    health.warn("slot", "the disk is full");
    until_shown(&herder, NAME, &["the disk is full"], &[GAP, "Rounded. Count so far: 4."]).await;

    herder.put_connector(NAME, changed(NAME)).await.unwrap();
    until_running(&herder, NAME, 4).await;
    assert!(herder.task_status(NAME, 0).await.unwrap().warnings.open.is_empty());
    until_shown(&herder, NAME, &[], &[GAP, "Rounded. Count so far: 4."]).await;

    herder.delete_connector(NAME).await.unwrap();
    herder.put_connector(NAME, counter(NAME, 1)).await.unwrap();
    until_running(&herder, NAME, 5).await;
    until_shown(&herder, NAME, &[], &[]).await;
}

#[tokio::test]
async fn a_condition_that_a_later_config_brings_back_is_not_acknowledged() {
    const NAME: &str = "relapsed";
    let node = node();
    let workers = Arc::<Workers>::default();
    workers.start(&node, "a", "").await.unwrap();
    let herder = workers.get("a");
    herder.put_connector(NAME, counter(NAME, 1)).await.unwrap();
    until_running(&herder, NAME, 1).await;
    health(NAME, 0).warn("typo", "a column is exposed");
    herder.acknowledge_warnings(NAME, None, false).await.unwrap();
    herder.put_connector(NAME, changed(NAME)).await.unwrap();
    until_running(&herder, NAME, 2).await;
    until_shown(&herder, NAME, &[], &[]).await;
    herder.put_connector(NAME, counter(NAME, 1)).await.unwrap();
    until_running(&herder, NAME, 3).await;
    health(NAME, 0).warn("typo", "a column is exposed");
    until_shown(&herder, NAME, &["a column is exposed"], &[]).await;
}

#[tokio::test]
async fn the_gaps_of_an_older_worker_are_taken_over_without_its_notes() {
    const NAME: &str = "upgraded";
    let node = node();
    let workers = Arc::<Workers>::default();
    workers.start(&node, "a", "").await.unwrap();
    workers.get("a").put_connector(NAME, counter(NAME, 1)).await.unwrap();
    until_running(&workers.get("a"), NAME, 1).await;
    workers.stop("a").await;
    let status = serde_json::json!({
        "state": "RUNNING", "trace": null, "worker_id": "old", "generation": 1,
        "warnings": [GAP, "The key has no effect."], "gap_keys": ["gap"],
    });
    let record = ProducerRecord {
        topic: "statuses".into(),
        key: Some(format!("status-task-{NAME}-0").into()),
        value: Some(status.to_string().into()),
        ..Default::default()
    };
    let producer = Producer::new(node.cluster().await, ProducerConfig::default());
    producer.send(record).await.unwrap().wait().await.unwrap();
    workers.start(&node, "b", "").await.unwrap();
    until_running(&workers.get("b"), NAME, 2).await;
    stop(&workers.get("b"), NAME).await;
    until_shown(&workers.get("b"), NAME, &[GAP], &[]).await;
}

#[tokio::test]
async fn a_standalone_worker_keeps_warnings_and_acknowledgements_in_a_file() {
    const NAME: &str = "filed";
    let node = node();
    let folder = tempfile::tempdir().unwrap();
    let herder = standalone(&node, folder.path(), counter(NAME, 1), TargetState::Started).await;
    until_running(&herder, NAME, 1).await;
    health(NAME, 0).report_gap("gap", "rows are missing");
    herder.acknowledge_warnings(NAME, None, false).await.unwrap();
    health(NAME, 0).report_incident("collision", "rows are overwritten");
    herder.stop().await;

    let herder = standalone(&node, folder.path(), counter(NAME, 1), TargetState::Stopped).await;
    until_shown(&herder, NAME, &["rows are overwritten"], &[GAP]).await;
    herder.delete_connector(NAME).await.unwrap();
    assert!(!folder.path().join("offsets.warnings").exists());
}
