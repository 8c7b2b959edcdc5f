//! What the application's runtime and extreme settings do to the members of all three protocols.

use tokio::runtime::{Builder, Runtime};

use super::*;
use crate::{ShareConsumer, ShareConsumerConfig};

const HEARTBEATS: [ApiKey; 3] =
    [ApiKey::Heartbeat, ApiKey::ConsumerGroupHeartbeat, ApiKey::ShareGroupHeartbeat];

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

/// Returns a consumer that sends this kind of heartbeat, and has sent one.
async fn member(
    broker: &TestBroker,
    cluster: Cluster,
    heartbeat: ApiKey,
    max_poll_interval: Duration,
) -> Box<dyn Send> {
    broker.state().has_new_protocols = true;
    let topics = vec!["t".to_owned()];
    if heartbeat == ApiKey::ShareGroupHeartbeat {
        let config = ShareConsumerConfig { max_poll_interval, ..ShareConsumerConfig::new("g") };
        let mut consumer = ShareConsumer::new(cluster, config).unwrap();
        consumer.subscribe(topics).unwrap();
        while broker.state().count(heartbeat) == 0 {
            consumer.poll(Duration::from_millis(5)).await.unwrap();
        }
        return Box::new(consumer);
    }
    let mut options = ConsumerConfig { max_poll_interval, ..config(Assignor::Range) };
    if heartbeat == ApiKey::ConsumerGroupHeartbeat {
        options.group_protocol = GroupProtocol::Consumer;
    }
    let mut consumer = Consumer::new(cluster, options);
    consumer.subscribe(topics).unwrap();
    poll_until(&mut consumer, |_| broker.state().count(heartbeat) > 0).await;
    Box::new(consumer)
}

fn block_until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT / 3;
    while !condition() {
        assert!(Instant::now() < deadline);
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn has_left(broker: &TestBroker) -> bool {
    broker.state().group.iter().any(|request| request == "leave")
}

#[tokio::test]
async fn a_blocked_runtime_stops_neither_heartbeats_nor_leaving() {
    for heartbeat in HEARTBEATS {
        let broker = TestBroker::start();
        let cluster = broker.cluster();
        // These connections belong to the blocked runtime.
        cluster.coordinator(crate::raw::CoordinatorKind::Group, "g").await.unwrap();
        let member = member(&broker, cluster, heartbeat, TIMEOUT).await;
        let before = broker.state().count(heartbeat);
        block_until(|| broker.state().count(heartbeat) > before + 2);
        drop(member);
        block_until(|| has_left(&broker));
    }
}

#[tokio::test]
async fn a_member_that_is_blocked_for_too_long_leaves_even_if_its_warning_panics() {
    static WARNINGS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    for heartbeat in HEARTBEATS {
        let broker = TestBroker::start();
        let warn = |text: &str| {
            if text.contains("max.poll.interval.ms") {
                WARNINGS.lock().unwrap().push(text.to_owned());
                panic!("the callback has a fault");
            }
        };
        let cluster = Cluster::new(ClientConfig { warn, ..broker.cluster().config().clone() });
        let _member = member(&broker, cluster, heartbeat, 3 * CHECK_INTERVAL).await;
        block_until(|| has_left(&broker));
        block_until(|| WARNINGS.lock().unwrap().pop().is_some());
    }
}

#[test]
fn heartbeats_end_with_the_runtime() {
    for heartbeat in HEARTBEATS {
        let broker = TestBroker::start();
        let _member = runtime().block_on(member(&broker, broker.cluster(), heartbeat, TIMEOUT));
        let before = broker.state().count(heartbeat);
        std::thread::sleep(4 * CHECK_INTERVAL);
        assert!(broker.state().count(heartbeat) <= before + 1, "only one may have been in flight");
    }
}

/// A callback may use the state of its thread, as that of Connect does to hide secrets.
#[test]
fn warnings_of_commits_reach_the_applications_thread() {
    thread_local! {
        static WARNINGS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
    }
    let broker = TestBroker::start();
    broker.state().refuses_commits.push_back(ErrorCode::OffsetMetadataTooLarge);
    let warn = |_: &str| WARNINGS.set(WARNINGS.get() + 1);
    let cluster = Cluster::new(ClientConfig { warn, ..broker.cluster().config().clone() });
    runtime().block_on(async {
        let mut consumer = assigned(cluster, config(Assignor::Range));
        consumer.commit_async(&at(1)).unwrap();
        _ = consumer.try_close().await;
    });
    assert_eq!(WARNINGS.get(), 1);
}

#[tokio::test]
async fn the_longest_duration_is_allowed_everywhere() {
    let broker = TestBroker::start();
    produce(&broker, "a").await;
    let cluster = Cluster::new(ClientConfig {
        request_timeout: Duration::MAX,
        connect_timeout: Duration::MAX,
        retry_backoff: Duration::MAX,
        retry_backoff_max: Duration::MAX,
        metadata_max_age: Duration::MAX,
        ..broker.cluster().config().clone()
    });
    cluster.config().backoff(3);
    let config = ConsumerConfig {
        session_timeout: Duration::MAX,
        heartbeat_interval: Duration::MAX,
        max_poll_interval: Duration::MAX,
        auto_commit: true,
        auto_commit_interval: Duration::MAX,
        fetch_max_wait: Duration::MAX,
        offset_reset: OffsetReset::By(Duration::MAX),
        ..config(Assignor::Range)
    };
    let mut reader = PartitionReader::new(&cluster, config.clone());
    let mut consumer = Consumer::new(cluster, config);
    consumer.subscribe(vec!["t".to_owned()]).unwrap();
    consumer.seek(&partition(), 0);
    consumer.set_idle(true);
    assert_eq!(timeout(TIMEOUT, consumer.poll(Duration::MAX)).await.unwrap().unwrap().len(), 1);
    consumer.try_close().await.unwrap();
    reader.read_from(&partition(), 0);
    while reader.next_records(&partition()).unwrap().is_empty() {
        reader.wait().await;
        reader.poll().unwrap();
    }
}
