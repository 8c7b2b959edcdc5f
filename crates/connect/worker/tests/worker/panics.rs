//! A panic in a plugin fails its task, its connector or its request, and nothing else.

use connect_worker::{Error, Event, State, TargetState};

use crate::harness::*;
use crate::plugins::probe;

#[tokio::test]
async fn a_panic_fails_only_its_task_with_a_trace() {
    let worker = TestWorker::start("panics", "");
    let healthy = worker.run("beside-panics", "connector.class=Numbers\ntopic=beside-panics");
    write("panics", &texts(0..1)).await;
    let panicking = |place: &str| format!("connector.class=Panicking\nlogin=open sesame\nin={place}");
    let source = "connector.class=Numbers\ntopic=never\nerrors.tolerance=all";
    let cases = [
        (panicking("poll"), "poll of [hidden]"),
        (panicking("spawned task"), "spawned task of [hidden]"),
        (panicking("blocking call"), "blocking call of [hidden]"),
        (format!("{source}\ntransforms=a\ntransforms.a.type=Act\ntransforms.a.action=panic"), "transform"),
        (format!("{source}\nvalue.converter=Buggy"), "converter"),
        ("connector.class=Collector\ntopics=panics\nvalue.converter=Buggy".to_owned(), "converter"),
    ];
    for (number, (config, place)) in cases.iter().enumerate() {
        let name = format!("panic-{number}");
        probe(&name).give(1);
        worker.run(&name, config);
        let trace = worker.until_failed(&name, 1).await;
        assert!(
            trace.contains("plugins.rs:") && trace.ends_with(&format!("a bug in the {place}")),
            "{trace}"
        );
        let metrics = worker.metrics_of(&name);
        assert_eq!((metrics.records_out, metrics.next_restart_ms), (0, None), "{place}");
    }
    probe("beside-panics").give(3);
    worker.until_offset(&healthy, 3).await;
    // The task runs again once its cause is removed.
    let repaired = worker.run("panic-4", source);
    worker.until_offset(&repaired, 1).await;
    worker.stop_all().await;
}

#[tokio::test]
async fn a_panic_fails_only_its_validation_or_its_connector() {
    let worker = TestWorker::start("panicking-requests", "");
    let config =
        |place: &str| properties(&format!("name=p\nconnector.class=Panicking\nlogin=sesame\nin={place}"));
    // There are more panics than permits for validations.
    for _ in 0..33 {
        let Err(Error::Failed(text)) = worker.validate(&config("validation")).await else {
            panic!("no failure")
        };
        assert!(text.contains("plugins.rs:") && !text.contains("sesame"), "{text}");
    }
    assert_eq!(worker.validate(&config("connector")).await.unwrap().refusal(), None);

    let status = || {
        worker.events.lock().unwrap().iter().rev().find_map(|event| match event {
            Event::Connector { status, .. } => Some(status.clone()),
            _ => None,
        })
    };
    worker.start_connector("p", &config("connector"), TargetState::Started, Default::default());
    until(async || status().is_some_and(|status| status.state == State::Running)).await;
    assert!(worker.task_configs("p").await.is_err());
    until(async || status().is_some_and(|status| status.state == State::Failed)).await;
    assert!(status().unwrap().trace.unwrap().ends_with("a bug in the connector of [hidden]"));
}
