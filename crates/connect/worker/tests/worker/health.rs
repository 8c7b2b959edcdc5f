//! Permanent errors on each path from a plugin to the worker, and what the status says of retries and warnings.

use std::sync::atomic::{AtomicBool, Ordering};

use connect_api::*;
use connect_worker::{Event, State, TargetState};

use crate::harness::*;
use crate::plugins::probe;

/// The keys `permanent` and `fails` name the calls that end with such an error.
fn keys() -> ConfigDef {
    let keys = [
        Key::string("permanent").default(""),
        Key::string("fails").default(""),
        Key::password("login").default(""),
    ];
    keys.into_iter().fold(ConfigDef::new(), ConfigDef::key)
}

fn outcome(call: &str, config: &Config) -> Result<()> {
    if config.string("permanent") == call {
        return Err(Error::data(format_args!("a gap in {call}")).permanent());
    }
    if config.string("fails") == call {
        return Err(Error::failed(format_args!("{call} with {} has failed", config.string("login"))));
    }
    Ok(())
}

pub fn register(plugins: &mut Plugins) {
    plugins.add_source::<Guarded>();
    plugins.add_sink::<GuardedSink>();
    plugins.add_transform("Guard", "1", keys, |config| Ok(Box::new(GuardedTask(config.clone()))));
}

#[derive(Default)]
struct Guarded;

impl SourceConnector for Guarded {
    const CLASS: &'static str = "Guarded";
    type Task = GuardedTask;

    fn config_def() -> ConfigDef {
        keys()
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        vec![format!("{} matches no table", config.string("login"))]
    }

    async fn start(&mut self, config: &Config, context: ConnectorContext) -> Result<()> {
        if let Err(error) = outcome("watcher", config) {
            context.fail(Error::failed("an earlier error"));
            context.fail(error);
        }
        Ok(())
    }

    async fn task_configs(&mut self, config: &Config, _: usize) -> Result<Vec<Properties>> {
        outcome("task_configs", config).map(|()| Vec::new())
    }
}

struct GuardedTask(Config);

/// Only the first run sees the gap.
static HAS_WARNED_OF_GAP: AtomicBool = AtomicBool::new(false);

impl SourceTask for GuardedTask {
    async fn start(config: Config, context: SourceContext) -> Result<GuardedTask> {
        context.health().warn("login", format_args!("the login {} ends soon", config.string("login")));
        if config.string("fails") == "poll"
            && !config.string("login").is_empty()
            && !HAS_WARNED_OF_GAP.swap(true, Ordering::Relaxed)
        {
            context.health().warn("gap", "rows are missing");
        }
        outcome("start", &config).map(|()| GuardedTask(config))
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        outcome("poll", &self.0).map(|()| Vec::new())
    }

    async fn committed(&mut self, _: &[Position]) -> Result<()> {
        outcome("committed", &self.0)
    }
}

impl Transform for GuardedTask {
    fn apply(&mut self, _: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
        outcome("transform", &self.0).map(|()| Outcome::Keep)
    }
}

#[derive(Default)]
struct GuardedSink;

impl SinkConnector for GuardedSink {
    const CLASS: &'static str = "GuardedSink";
    type Task = GuardedSinkTask;

    fn config_def() -> ConfigDef {
        keys()
    }
}

struct GuardedSinkTask(Config, SinkContext);

impl SinkTask for GuardedSinkTask {
    async fn start(config: Config, context: SinkContext) -> Result<GuardedSinkTask> {
        Ok(GuardedSinkTask(config, context))
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        if let Err(error) = outcome("report", &self.0) {
            self.1.report(&records[0], error)?;
        }
        outcome("put", &self.0)
    }

    async fn flush(&mut self) -> Result<()> {
        outcome("flush", &self.0)
    }

    async fn close(&mut self, _: &[TopicPartition]) -> Result<()> {
        outcome("close", &self.0)
    }
}

const SOURCE: &str = "connector.class=Guarded";

#[tokio::test]
async fn a_permanent_error_of_any_call_ends_the_restarts_of_a_task() {
    let worker = TestWorker::start("permanent", "");
    write("permanent", &texts(0..1)).await;
    let sink = "connector.class=GuardedSink\ntopics=permanent\nerrors.tolerance=all\nerrors.log.enable=true";
    let cases = [
        ("start", SOURCE, ""),
        ("poll", SOURCE, ""),
        ("committed", SOURCE, ""),
        ("committed", SOURCE, "fails=poll"),
        ("put", sink, ""),
        ("report", sink, ""),
        ("flush", sink, ""),
        ("close", sink, "fails=put"),
        ("transform", sink, "transforms=a\ntransforms.a.type=Guard\ntransforms.a.permanent=transform"),
    ];
    for (number, (call, base, more)) in cases.iter().enumerate() {
        worker.run(&format!("permanent-{number}"), &format!("{base}\npermanent={call}\n{more}"));
    }
    for (number, (call, ..)) in cases.iter().enumerate() {
        let name = format!("permanent-{number}");
        let trace = worker.until_failed(&name, 1).await;
        assert!(trace.ends_with(&format!("a gap in {call}")), "{trace}");
        let metrics = worker.metrics_of(&name);
        assert!(
            metrics.permanent && metrics.next_restart_ms.is_none() && metrics.retrying_since_ms.is_none(),
            "{call}"
        );
        worker.stop_task(&task(&name)).await;
        worker.until_state(&name, State::Unassigned).await;
        assert!(worker.statuses(&name).last().unwrap().is_permanent, "{call}");
    }
}

#[tokio::test]
async fn a_connector_tells_of_permanent_errors_retries_and_missing_tasks() {
    let worker = TestWorker::start("connector-health", "");
    let last = |connector: &str| {
        worker.events.lock().unwrap().iter().rev().find_map(|event| match event {
            Event::Connector { name, status } if name == connector => Some(status.clone()),
            _ => None,
        })
    };
    let run = async |name: &str, more: &str| {
        worker.start_connector(
            name,
            &properties(&format!("{SOURCE}\n{more}")),
            TargetState::Started,
            Default::default(),
        );
        until(async || last(name).is_some()).await;
        let _ = worker.task_configs(name).await;
    };
    for call in ["watcher", "task_configs"] {
        run(call, &format!("permanent={call}")).await;
        until(async || last(call).unwrap().state == State::Failed).await;
        assert!(last(call).unwrap().is_permanent, "{call}");
    }
    run("away", "fails=task_configs\nlogin=open sesame").await;
    let cause = worker.connector_health("away").unwrap().retrying.unwrap().cause;
    assert!(cause.ends_with("task_configs with [hidden] has failed"), "{cause}");
    run("idle", "").await;
    assert!(worker.connector_health("idle").unwrap().warnings[0].starts_with("The connector has no tasks"));

    let config = properties(&format!("name=a\n{SOURCE}\nlogin=open sesame\nfials=poll"));
    let answer = worker.validate(&config).await.unwrap().to_json();
    assert_eq!(answer["error_count"], 0);
    assert!(answer["warnings"][0].as_str().unwrap().contains("fials"), "{}", answer["warnings"]);
    assert_eq!(answer["warnings"][1], "[hidden] matches no table");
}

#[tokio::test]
async fn a_retry_keeps_its_start_across_restarts_and_rewinds() {
    let worker = TestWorker::start("retrying", "");
    write("retrying", &texts(0..1)).await;
    let sink = "connector.class=GuardedSink\ntopics=retrying";
    for (call, base) in [("poll", SOURCE), ("flush", sink)] {
        let name = format!("retrying-{call}");
        worker.run(&name, &format!("{base}\nfails={call}\nlogin=open sesame"));
        let retrying = || worker.task_health(&task(&name)).unwrap().retrying;
        until(async || retrying().is_some()).await;
        let first = retrying().unwrap();
        assert!(first.cause.ends_with(&format!("{call} with [hidden] has failed")), "{first:?}");
        let errors = worker.metrics_of(&name).errors;
        until(async || worker.metrics_of(&name).errors > errors + 2).await;
        assert_eq!(retrying(), Some(first));
    }
    let warnings = || worker.task_health(&task("retrying-poll")).unwrap().warnings;
    until(async || warnings().iter().any(|warning| warning.ends_with("the login [hidden] ends soon"))).await;
    assert_eq!(warnings()[0], "Before an automatic restart: rows are missing");
    worker.stop_all().await;
}

#[tokio::test]
async fn a_sink_warns_until_its_topics_exist() {
    let worker = TestWorker::start("absent", "");
    let sink = "connector.class=GuardedSink\nconsumer.override.allow.auto.create.topics=false";
    let cases =
        [("listed", "topics=absent-1", "absent-1"), ("matched", "topics.regex=absent-.", "topics.regex")];
    let warnings = |name| worker.task_health(&task(name)).unwrap().warnings;
    for (name, topics, _) in cases {
        worker.run(name, &format!("{sink}\n{topics}"));
    }
    for (name, _, expected) in cases {
        until(async || warnings(name).iter().any(|warning| warning.contains(expected))).await;
    }
    write("absent-1", &texts(0..1)).await;
    for (name, ..) in cases {
        until(async || warnings(name).is_empty()).await;
    }
    worker.stop_all().await;
}

#[tokio::test]
async fn a_converter_knows_the_losses_that_its_connector_accepts() {
    let worker = TestWorker::start("converting", "");
    write("converting", &[r#"{"schema":{"type":"int8"},"payload":300}"#.to_owned()]).await;
    let sink = "connector.class=GuardedSink\ntopics=converting\nvalue.converter=JsonConverter";
    worker.run("converting", sink);
    assert!(worker.until_failed("converting", 1).await.contains("barnabas.accept.losses=wrong-type"));
    let config = worker.run("converting", &format!("{sink}\nbarnabas.accept.losses=wrong-type"));
    worker.until_offset(&config, 1).await;
    assert_eq!(worker.task_health(&task("converting")).unwrap().warnings, [""; 0]);
    worker.stop_all().await;
}

#[tokio::test]
async fn dropped_records_give_a_warning_and_delivered_ones_progress() {
    let worker = TestWorker::start("dropping", "");
    let refusing = "transforms=a\ntransforms.a.type=Act\ntransforms.a.action=refuse\ntransforms.a.predicate=p
        predicates=p\npredicates.p.type=IsIn\npredicates.p.values=0,1\nerrors.tolerance=all";
    let config = worker.run("dropping", &format!("connector.class=Numbers\ntopic=dropping\n{refusing}"));
    probe("dropping").give(2);
    worker.until_offset(&config, 2).await;
    let health = worker.task_health(&task("dropping")).unwrap();
    assert!(
        health.warnings[0].contains("Count so far: 2.") && health.last_progress_ms.is_none(),
        "{health:?}"
    );
    probe("dropping").give(3);
    worker.until_offset(&config, 3).await;
    assert!(worker.metrics_of("dropping").last_progress_ms.is_some());
    worker.stop_all().await;
}
