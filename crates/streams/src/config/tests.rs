//! Each key takes effect, gets a warning, or is refused.

use client::IsolationLevel;

use super::*;

fn config(lines: &str) -> Config {
    let text = format!("application.id=app\nbootstrap.servers=127.0.0.1:1\n{lines}");
    Config::from_properties(client::parse_properties(text.as_bytes()).unwrap())
}

#[test]
fn suspicious_lines_of_files_get_warnings() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("app");
    let secrets = directory.path().join("secrets");
    std::fs::write(&secrets, "id='canary'").unwrap();
    let lines = format!(
        "application.id=app\nbootstrap.servers=127.0.0.1:1\nstate.dir=~/state\nclient.id=${{f:{}:id}}\nconfig.providers=f\n\
         config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider",
        secrets.display()
    );
    std::fs::write(&path, lines).unwrap();
    let warnings = Config::from_file(&path).unwrap().check().unwrap().join("\n");
    assert!(
        warnings.contains("app:3: state.dir: ~ does not") && warnings.contains("secrets:1: the quotes"),
        "{warnings}"
    );
    assert!(!warnings.contains("canary"), "{warnings}");
}

#[test]
fn keys_warn_or_are_refused() {
    for (lines, expected) in [
        ("num.stream.threads=2\nproducer.linger.ms=1\ntopic.segment.ms=5\nclient.tag.zone=a", Ok("")),
        ("processing.guarantee=exactly_once_v2\ntransaction.timeout.ms=500\ngroup.protocol=Streams", Ok("")),
        ("security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=a\nsasl.password=b", Ok("")),
        ("client.rack=a", Ok("")),
        ("client.rack=a\npartitioner.rack.aware=true", Ok("")),
        ("producer.client.rack=a", Ok("without partitioner.rack.aware=true")),
        ("num.stream.thread=2", Ok("Did you mean 'num.stream.threads'?")),
        ("producer.lingr.ms=2", Ok("Did you mean 'linger.ms'?")),
        ("default.key.serde=a.B", Ok("the types of a stream choose its serdes")),
        ("consumer.enable.auto.commit=true", Ok("Streams sets it itself")),
        ("group.protocol=streams\nnum.standby.replicas=1", Ok("on the broker count")),
        ("transaction.timeout.ms=500", Ok("it needs processing.guarantee=exactly_once_v2")),
        (
            "processing.guarantee=exactly_once_v2\nisolation.level=read_uncommitted",
            Ok("only committed records"),
        ),
        ("processing.guarantee=exactly_once", Err("at_least_once, exactly_once_v2")),
        ("processing.guarantee=exactly_once_v2\nacks=1", Err("idempotence")),
        (
            "processing.guarantee=exactly_once_v2\ncommit.interval.ms=20000\ntransaction.timeout.ms=10000",
            Err("every transaction times out"),
        ),
        ("barnabas.unseen.nulls=ignore", Err("warn, fail")),
        ("num.stream.threads=0", Err("num.stream.threads")),
        ("application.server=nowhere", Err("write host:port")),
        ("deserialization.exception.handler=com.example.Mine", Err("LogAndContinueExceptionHandler")),
        ("rack.aware.assignment.tags=zone", Err("client.tag.zone must be set")),
        ("group.protocol=streams\ngroup.instance.id=a", Err("no static members")),
        ("restore.consumer.max.poll.records=0", Err("max.poll.records")),
        ("ssl.truststore.location=ca.pem", Err("security.protocol")),
    ] {
        match (config(lines).check().map(|warnings| warnings.join("\n")), expected) {
            (Ok(found), Ok(part)) => {
                assert!(found.contains(part) && found.is_empty() == part.is_empty(), "{lines}: {found}")
            }
            (Err(found), Err(part)) => assert!(found.to_string().contains(part), "{lines}: {found}"),
            (found, _) => panic!("{lines}: {found:?}"),
        }
    }
    assert!(
        Config::default()
            .set("application.id", "a")
            .check()
            .unwrap_err()
            .to_string()
            .contains("bootstrap.servers")
    );
}

#[test]
fn the_longest_prefix_wins() {
    let lines = "max.poll.records=1\nconsumer.max.poll.records=2\nmain.consumer.max.poll.records=3\nrequest.timeout.ms=7000\n\
                 producer.request.timeout.ms=8000\ncache.max.bytes.buffering=0\nprocessing.guarantee=exactly_once_v2";
    let settings = config(lines).settings().unwrap();
    assert_eq!((settings.main.config.max_poll_records, settings.restore.config.max_poll_records), (3, 2));
    let seconds = |cluster: &client::ClientConfig| cluster.request_timeout.as_secs();
    assert_eq!((seconds(&settings.admin_cluster), seconds(&settings.producer_cluster)), (7, 8));
    assert_eq!((settings.state.cache_bytes, settings.commit_interval_ms), (0, 100));
    assert_eq!(settings.main.config.isolation_level, IsolationLevel::ReadCommitted);
}

#[test]
fn a_broken_secret_is_not_quoted() {
    let lines = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=\
                 org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"b\";\nhunter2";
    let warnings = config(lines).check().unwrap();
    assert_eq!(
        warnings,
        ["A line is not a setting. If it continues a value, end the line before it with \\."]
    );
}

#[test]
fn stores_bring_transactions_unless_the_guarantee_is_set() {
    let is_exactly_once =
        |lines| config(lines).settings_with_stores().map(|settings| settings.is_exactly_once());
    assert!(is_exactly_once("commit.interval.ms=30000").unwrap());
    assert!(!is_exactly_once("processing.guarantee=at_least_once").unwrap());
    assert!(
        is_exactly_once("acks=1").unwrap_err().to_string().contains("set processing.guarantee=at_least_once")
    );
}
