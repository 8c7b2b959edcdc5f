//! Connectors, the configs of their tasks, validation, and secrets.

use connect_worker::{Error, Event, State, TargetState, TopicLog};

use crate::harness::*;

async fn until_connector(worker: &TestWorker, state: State) {
    let last =
        |event: &Event| if let Event::Connector { status, .. } = event { Some(status.state) } else { None };
    until(async || worker.events.lock().unwrap().iter().rev().find_map(last) == Some(state)).await;
}

#[tokio::test]
async fn a_connector_follows_its_target_state_and_keeps_to_tasks_max() {
    let worker = TestWorker::start("targets", "auto.restart.enable=false");
    let config = properties("name=c\nconnector.class=Numbers\ntopic=t\ntasks=2\ntasks.max=2");
    worker.start_connector("c", &config, TargetState::Stopped, Default::default());
    until_connector(&worker, State::Stopped).await;
    assert!(matches!(worker.task_configs("c").await, Err(Error::Invalid(_))));
    worker.set_target_state("c", TargetState::Started);
    until(async || matches!(worker.events.lock().unwrap().last(), Some(Event::Reconfigure { .. }))).await;
    let tasks = worker.task_configs("c").await.unwrap();
    assert_eq!((tasks.len(), tasks[0]["task.class"].as_str()), (2, "Numbers"));
    worker.set_target_state("c", TargetState::Paused);
    until_connector(&worker, State::Paused).await;
    worker.start_connector(
        "c",
        &properties("connector.class=Numbers\ntopic=t\ntasks=2"),
        TargetState::Started,
        Default::default(),
    );
    until_connector(&worker, State::Running).await;
    let refusal = worker.task_configs("c").await.unwrap_err().to_string();
    assert!(refusal.contains("has generated 2 tasks, which is greater than 1"), "{refusal}");
    until_connector(&worker, State::Failed).await;
}

#[tokio::test]
async fn the_value_of_a_variable_appears_nowhere() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("secret"), "canary-value\n").unwrap();
    let variable = format!("${{dir:{}:secret}}", folder.path().display());
    let providers = "config.providers=dir\nconfig.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider";
    let worker = TestWorker::start("secrets", providers);
    let text = format!("connector.class=Numbers\ntopic=t\nlogin={variable}");
    let config = worker.run("secrets", &text);
    let trace = worker.until_failed("secrets", 1).await;
    assert!(trace.ends_with(&format!("the login {variable} is wrong")), "{trace}");
    worker.start_connector("secrets", &config, TargetState::Started, Default::default());
    until_connector(&worker, State::Running).await;
    let task = worker.task_configs("secrets").await.unwrap().remove(0);
    assert_eq!((&task["login"], &task["copy"]), (&variable, &format!("<{variable}>")));
    let keys =
        ["tasks.max", "large", "value.converter", "producer.override.acks", "errors.tolerance", "transforms"];
    for key in keys.into_iter().chain(["connector.class"]) {
        let answer = worker.validate(&properties(&format!("name=a\n{text}\n{key}={variable}"))).await;
        let answer = answer.map_or_else(|error| error.to_string(), |infos| infos.to_json().to_string());
        assert!(answer.contains(&variable) && !answer.contains("canary"), "{key}: {answer}");
    }
    let config = properties("connector.class=Numbers\nlogin=open sesame");
    let shown = worker.masked(&config, &properties("login=open sesame\ncopy=<open sesame>\ntopic=t"));
    assert_eq!(shown, properties("login=[hidden]\ncopy=[hidden]\ntopic=t"));

    // A mask in a class or in a visible value would show where the password fits.
    let config = properties("name=a\nconnector.class=Numbers\ntopic=t\nlogin=postgres\nlarge=postgres_id");
    let task = properties("task.class=io.debezium.connector.postgresql.PostgresConnectorTask");
    assert_eq!(worker.masked(&config, &task), task);
    let refusal = worker.validate(&config).await.unwrap().refusal().unwrap();
    assert!(refusal.contains("Invalid value postgres_id"), "{refusal}");
}

#[tokio::test]
async fn each_mistake_is_named_at_its_key() {
    let policy = "connector.client.config.override.policy=Allowlist\nconnector.client.config.override.allowlist=acks,group.id";
    let worker = TestWorker::start("connect-cluster", policy);
    let (source, sink) = ("connector.class=Numbers\ntopic=t", "connector.class=Collector\ntopics=t");
    let act = "transforms=a\ntransforms.a.type=Act\ntransforms.a.action=drop";
    for (base, more, key, part) in [
        (source, "tasks.max=10001", "tasks.max", "no more than 10000"),
        (source, &format!("tasks.max=10000\nwide={}", "x".repeat(7000)), "tasks.max", "larger than 64 MiB"),
        (
            source,
            "key.converter=Nothing",
            "key.converter",
            "Class Nothing could not be found. Barnabas loads no Java",
        ),
        (
            source,
            "key.converter=Json\nkey.converter.schemas.enable=2",
            "key.converter.schemas.enable",
            "true or false",
        ),
        (
            source,
            "transforms=a\ntransforms.a.type=Act\ntransforms.a.action=x",
            "transforms.a.action",
            "one of",
        ),
        (
            source,
            &format!("{act}\ntransforms.a.predicate=p"),
            "transforms.a.predicate",
            "does not have this alias",
        ),
        (source, &format!("{act}\ntransforms.a.negate=true"), "transforms.a.type", "to be negated"),
        (
            source,
            "transforms=a\ntransforms.a.type=Filter\ntransforms.a.condition=value.id == 1",
            "transforms.a.type",
            "drops all records",
        ),
        (
            source,
            "topic.creation.default.partitions=1",
            "topic.creation.default.replication.factor",
            "Missing",
        ),
        (source, "exactly.once.support=required", "exactly.once.support", "does not have exactly-once"),
        (source, "producer.override.linger.ms=1", "producer.override.linger.ms", "'Allowlist' policy"),
        (source, "producer.override.acks=2", "producer.override.acks", "Invalid value 2"),
        (source, "source.config.providers=file", "source.config.providers", "only the worker's"),
        (
            source,
            "barnabas.accept.losses=overflow,roundin",
            "barnabas.accept.losses",
            "Did you mean rounding?",
        ),
        (source, "column.exlude.list=t.ssn", "column.exlude.list", "barnabas.accept.losses=unmatched-mask"),
        (source, "table.include.list=t", "table.include.list", "correct or remove the key"),
        (source, "colum.mask.with.salt.pepper=t.ssn", "colum.mask.with.salt.[hidden]", ".salt.[hidden]"),
        (source, "transforms=a\ntransforms.a.type=Filter", "transforms.a.type", "=missing-rows"),
        (source, "login=[hidden]", "login", "Send the secret itself."),
        (sink, "errors.deadletterqueue.topic.name=t", "topics", "The DLQ topic 't'"),
        (sink, "name=cluster", "name", "conflicts with Connect worker group"),
    ] {
        let answer =
            worker.validate(&properties(&format!("name=a\n{base}\n{more}"))).await.unwrap().to_json();
        let entry =
            answer["configs"].as_array().unwrap().iter().find(|entry| entry["value"]["name"] == key).unwrap();
        let errors = entry["value"]["errors"].to_string();
        assert!(answer["error_count"] == 1 && errors.contains(part), "{more}: {errors}");
    }
    let idle = "tasks.maks=1\nvalue.converter.schemas.enable=false\ntransaction.boundary=interval\nproducer.override.acks=1";
    let infos = worker.validate(&properties(&format!("name=a\n{source}\n{act}\n{idle}"))).await.unwrap();
    assert_eq!((infos.refusal(), infos.warnings().len()), (None, 3), "{:?}", infos.warnings());
    worker.run("forbidden", &format!("{source}\nproducer.override.linger.ms=1"));
    assert!(worker.until_failed("forbidden", 1).await.contains("'Allowlist' policy"));
}

#[tokio::test]
async fn a_key_that_should_withhold_data_stops_a_stored_connector_until_its_loss_is_accepted() {
    let worker = TestWorker::start("risky", "");
    let source = "connector.class=Numbers\ntopic=risky\ncolumn.exlude.list=t.ssn";
    worker.run("risky", source);
    assert!(worker.until_failed("risky", 1).await.contains("column.exlude.list"));
    let accepted = worker.run("risky", &format!("{source}\nbarnabas.accept.losses=unmatched-mask"));
    worker.until_state("risky", State::Running).await;
    let infos = worker.validate(&accepted).await.unwrap();
    assert_eq!((infos.refusal(), infos.warnings().len()), (None, 0), "{:?}", infos.warnings());
    let sink = properties("name=a\nconnector.class=Collector\ntopics=t\ntable.whitelist=t");
    assert_eq!(worker.validate(&sink).await.unwrap().refusal(), None);
}

#[tokio::test]
async fn an_internal_topic_must_be_compacted() {
    write("plain-offsets", &texts(0..1)).await;
    let worker = TestWorker::start("plain", "config.storage.topic=ordered-offsets");
    let refusal = worker.wait_until_ready().await.unwrap_err().to_string();
    assert!(refusal.contains("it has 'cleanup.policy=delete'"), "{refusal}");
    TestWorker::start("ordered", "").wait_until_ready().await.unwrap();
    let topic = worker.settings().internal_topic("config.storage", 1).unwrap();
    let refusal = TopicLog::open(worker.settings(), &topic, drop).await.err().unwrap().to_string();
    assert!(refusal.contains("but found 2 partitions"), "{refusal}");
}
