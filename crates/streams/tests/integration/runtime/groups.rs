//! Several instances and threads in one group.

use barnabas_streams::{Host, KeyValueStore, Reaction, RunError, Streams, TaskRole};
use client::messages::DescribeGroupsRequest;

use super::setup::*;

fn instances_share_the_tasks(protocol: &str) {
    let mut setup = Setup::new();
    let config = |name: &str| {
        setup
            .config(name, protocol, EXACTLY_ONCE)
            .set("transaction.timeout.ms", 120_000)
            .set("application.server", format!("{name}:1"))
    };
    let configs = [config("first"), config("second")];
    let first = start(&word_count(), &configs[0]);
    setup.write_words();
    setup.check_counts();
    setup.write_words();
    let second = start(&word_count(), &configs[1]);
    setup.write_words();
    let has_half = |streams| {
        let running = tasks(streams, TaskRole::Running);
        let stateful = running.iter().filter(|task| task.subtopology == 1).count();
        running.len() == 2 && stateful + tasks(streams, TaskRole::Standby).len() == 2
    };
    until("tasks and standbys on both instances", || has_half(&first) && has_half(&second));
    setup.check_counts();

    until("the location of a key", || {
        let Some(location) = first.locate("counts", b"a0") else { return false };
        let [owner, other] =
            if location.active == Host::parse("first:1") { [&first, &second] } else { [&second, &first] };
        let runs = tasks(owner, TaskRole::Running)
            .iter()
            .any(|task| (task.subtopology, task.partition) == (1, location.partition));
        runs && location.active.as_ref() == owner.host() && location.standbys.first() == other.host()
    });

    let count_on = |streams: &Streams| {
        KeyValueStore::<String, i64>::named("counts")
            .get(&streams.query().unwrap().with_standbys(), &"a0".into())
    };
    until("the count on the owner and on the standby", || {
        [&first, &second].map(|one| count_on(one).ok().flatten()) == [Some(21); 2]
    });

    setup.write_words();
    first.close().unwrap();
    second.add_thread().unwrap();
    setup.write_words();
    until("tasks on both threads", || second.metrics().threads.iter().all(|thread| thread.tasks.len() == 2));
    setup.write_words();
    assert!(second.remove_thread().unwrap().ends_with("-StreamThread-2"));
    setup.write_words();
    setup.check_counts();
    assert_eq!(second.metrics().threads[0].failed_commits, 0, "a rebalance has cost work");
    second.close().unwrap();
}

#[test]
fn instances_share_the_tasks_of_a_streams_group() {
    instances_share_the_tasks("streams");
}

#[test]
fn instances_share_the_tasks_of_a_classic_group() {
    instances_share_the_tasks("classic");
}

#[test]
fn one_instance_can_stop_the_application() {
    for protocol in ["streams", "classic"] {
        let mut setup = Setup::new();
        let config = |name| setup.config(name, protocol, "at_least_once");
        let healthy = start(&word_count(), &config("healthy"));
        let broken = start(
            &word_count_with(|| panic!("a bug")),
            &config("broken").on_thread_failure(|_| Reaction::StopApplication),
        );
        until("a counting task", || {
            tasks(&broken, TaskRole::Running).iter().any(|task| task.subtopology == 1)
        });
        setup.write_words();
        assert!(broken.wait().unwrap_err().to_string().contains("a bug"));
        assert!(matches!(healthy.wait(), Err(RunError::ShutdownRequested)), "{protocol}");
    }
}

#[test]
fn a_static_member_stays_in_its_group_and_gets_its_tasks_back() {
    let mut setup = Setup::new();
    let config = |name| {
        let config = setup.config(name, "classic", EXACTLY_ONCE).set("group.instance.id", name);
        config.set("session.timeout.ms", 600_000).set("num.standby.replicas", 0)
    };
    let configs = [config("staying"), config("returning")];
    let [staying, returning] = configs.each_ref().map(|config| start(&word_count(), config));
    let running = |streams| tasks(streams, TaskRole::Running);
    until("tasks on both instances", || [&staying, &returning].map(|one| running(one).len()) == [2, 2]);
    let before = (running(&staying), running(&returning));
    setup.write_words();
    setup.check_counts();

    returning.close().unwrap();
    setup.write_words();
    let describe = DescribeGroupsRequest { groups: vec!["app".into()], ..Default::default() };
    let described = setup.runtime.block_on(async { setup.cluster.any().await?.call(&describe).await });
    assert_eq!(described.unwrap().groups[0].members.len(), 2, "the member has left its group");
    let returned = start(&word_count(), &configs[1]);
    assert_eq!((running(&staying), running(&returned)), before);
    setup.check_counts();
}
