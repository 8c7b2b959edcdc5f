//! Permanent failures and the health of tasks, as other workers and later processes see them.

use std::path::Path;
use std::sync::Arc;

use client::Properties;
use connect_cluster::{Herder, InstanceStatus, State, TargetState};
use connect_worker::Mode;
use testkit::TestNode;

use crate::counter::{Trouble, copies, set_trouble};
use crate::workers::{Workers, counter, new_worker, node, until};

async fn task_where(herder: &Herder, name: &str, holds: impl Fn(&InstanceStatus) -> bool) -> InstanceStatus {
    until("the task's status", async || herder.task_status(name, 0).await.ok().filter(&holds)).await
}

async fn until_permanent(herder: &Herder, name: &str, worker: &str) {
    let status =
        task_where(herder, name, |task| task.state == State::Failed && task.worker_id == worker).await;
    assert!(status.permanent && status.retrying.is_none(), "{status:?}");
    assert!(status.trace.unwrap().ends_with("the log has a gap"));
}

async fn until_started(name: &str, times: u32) {
    until("a start", async || (copies(name, 0).started == times).then_some(())).await;
}

#[tokio::test]
async fn a_permanent_failure_moves_with_its_task_until_the_operator_ends_it() {
    let node = node();
    let workers = Arc::<Workers>::default();
    let eager_restarts = "auto.restart.delay.ms=1";
    set_trouble("gap", Trouble::Permanent);
    workers.start(&node, "a", eager_restarts).await.unwrap();
    workers.get("a").put_connector("gap", counter("gap", 1)).await.unwrap();
    until_permanent(&workers.get("a"), "gap", "a").await;

    workers.start(&node, "b", eager_restarts).await.unwrap();
    workers.stop("a").await;
    until_permanent(&workers.get("b"), "gap", "b").await;
    workers.stop("b").await;
    workers.start(&node, "c", eager_restarts).await.unwrap();
    let herder = workers.get("c");
    until_permanent(&herder, "gap", "c").await;
    // None of these is an order to restart the task.
    herder.set_target_state("gap", TargetState::Paused).await.unwrap();
    herder.set_target_state("gap", TargetState::Started).await.unwrap();
    herder.restart_connector("gap").await.unwrap();
    until_permanent(&herder, "gap", "c").await;
    assert_eq!(copies("gap", 0).started, 1);

    herder.restart_task("gap", 0).await.unwrap();
    until_started("gap", 2).await;
    until("the failure", async || herder.worker().metrics()[0].permanent.then_some(())).await;
    herder.restart_connector_and_tasks("gap", true, false).await.unwrap();
    until_started("gap", 3).await;
    until("the failure", async || herder.worker().metrics()[0].permanent.then_some(())).await;

    set_trouble("gap", Trouble::None);
    herder.put_connector("gap", changed("gap")).await.unwrap();
    task_where(&herder, "gap", |task| task.state == State::Running && !task.permanent).await;
}

pub fn changed(name: &str) -> Properties {
    let mut config = counter(name, 1);
    config.insert("errors.log.enable".to_owned(), "true".to_owned());
    config
}

pub async fn standalone(node: &TestNode, folder: &Path, config: Properties, target: TargetState) -> Herder {
    let file = format!("offset.storage.file.filename={}/offsets", folder.display());
    let (worker, events, _) = new_worker(node, Mode::Standalone, &file);
    let herder = Herder::standalone(worker, events, "test://alone/".to_owned());
    herder.create_connector(&config["name"], config.clone(), Some(target)).await.unwrap();
    herder
}

#[tokio::test]
async fn a_standalone_worker_keeps_a_permanent_failure_in_a_file() {
    let node = node();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("offsets.failures");
    let with_variable = |mut config: Properties| {
        config.insert("note".to_owned(), "${env:NOTE}".to_owned());
        config
    };
    let first = with_variable(counter("kept", 1));
    let second = with_variable(changed("kept"));
    set_trouble("kept", Trouble::Permanent);
    for (config, starts) in [(&first, 1), (&first, 1), (&second, 2), (&second, 2)] {
        let herder = standalone(&node, folder.path(), config.clone(), TargetState::Started).await;
        until_permanent(&herder, "kept", "alone").await;
        // With a variable, the same config restarts all other tasks.
        herder.put_connector("kept", config.clone()).await.unwrap();
        until_permanent(&herder, "kept", "alone").await;
        herder.stop().await;
        assert_eq!((copies("kept", 0).started, file.exists()), (starts, true));
    }

    // Offsets can only be changed while the connector is stopped.
    let herder = standalone(&node, folder.path(), second, TargetState::Stopped).await;
    for starts in [3, 4] {
        herder.set_target_state("kept", TargetState::Stopped).await.unwrap();
        until("the end of the failure", async || (!file.exists()).then_some(())).await;
        herder.set_target_state("kept", TargetState::Started).await.unwrap();
        until_started("kept", starts).await;
        until_permanent(&herder, "kept", "alone").await;
    }
    herder.stop().await;

    std::fs::write(&file, "{").unwrap();
    let setting = format!("offset.storage.file.filename={}/offsets", folder.path().display());
    let (worker, events, _) = new_worker(&node, Mode::Standalone, &setting);
    let refusal = Herder::standalone(worker, events, "test://alone/".to_owned()).started().await.unwrap_err();
    assert!(refusal.to_string().contains("offsets.failures"), "{refusal}");
}

#[tokio::test]
async fn every_worker_shows_warnings_retries_and_progress() {
    let node = node();
    let workers = Arc::<Workers>::default();
    workers.start(&node, "a", "").await.unwrap();
    workers.start(&node, "b", "").await.unwrap();
    set_trouble("outage", Trouble::OutageAtStart);
    let mut config = counter("outage", 1);
    config.insert("errors.retry.delay.max.ms".to_owned(), "10".to_owned());
    config.insert("tasks.mx".to_owned(), "2".to_owned());
    config.insert("name.suffix".to_owned(), "${env:ABSENT}".to_owned());
    let (_, info) = workers.get("a").put_connector("outage", config).await.unwrap();
    assert!(
        info.warnings[0].contains("ABSENT") && info.warnings[1..].concat().contains("tasks.mx"),
        "{info:?}"
    );

    let starting = task_where(&workers.get("b"), "outage", |task| task.retrying.is_some()).await;
    assert_eq!(
        (starting.state, &*starting.retrying.unwrap().cause),
        (State::Restarting, "the server is starting")
    );
    set_trouble("outage", Trouble::Outage);

    let mut since = Vec::new();
    for id in ["a", "b"] {
        let herder = workers.get(id);
        let task =
            task_where(&herder, "outage", |task| task.state == State::Running && task.retrying.is_some())
                .await;
        assert_eq!((task.state, task.last_progress), (State::Running, None));
        assert_eq!(task.warnings.open, ["the server is old"]);
        assert_eq!(task.retrying.as_ref().unwrap().cause, "the server is away");
        since.push(task.retrying.unwrap().since);
        let connector = until("the connector", async || herder.connector_status("outage").await.ok()).await;
        assert_eq!(connector.connector.warnings.open, info.warnings[..1]);
    }
    assert_eq!(since[0], since[1]);
    set_trouble("outage", Trouble::None);
    for id in ["a", "b"] {
        task_where(&workers.get(id), "outage", |task| {
            task.retrying.is_none() && task.last_progress.is_some()
        })
        .await;
    }
}

#[tokio::test]
async fn a_standalone_worker_finds_a_topic_that_was_recreated_while_it_was_down() {
    let node = node();
    let folder = tempfile::tempdir().unwrap();
    let herder = standalone(&node, folder.path(), counter("renewed", 1), TargetState::Started).await;
    let topics =
        until("the topic", async || herder.active_topics("renewed").await.ok().filter(|all| !all.is_empty()))
            .await;
    herder.stop().await;
    client::Admin::new(node.cluster().await).delete_topics(&topics).await.unwrap();
    let herder = standalone(&node, folder.path(), counter("renewed", 1), TargetState::Started).await;
    task_where(&herder, "renewed", |task| task.warnings.open.concat().contains("recreated")).await;
}
