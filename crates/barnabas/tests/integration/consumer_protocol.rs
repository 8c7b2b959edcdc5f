//! Tests the consumer and the tools with `group.protocol=consumer` against three running nodes. Set `CONTROL_SERVER` to
//! test against another cluster instead, such as an empty Apache Kafka cluster configured with `SETTINGS`.

use std::process::Command;
use std::time::{Duration, Instant};

use client::messages::ConsumerGroupHeartbeatRequest;
use client::raw::CoordinatorKind;
use client::{
    ClientConfig, Cluster, Consumer, ConsumerConfig, ErrorCode, GroupProtocol, OffsetReset, Pattern,
    Producer, ProducerConfig, ProducerRecord, Rebalance, TransactionError, TransactionalConfig,
    TransactionalProducer,
};
use testkit::Wait;

use crate::nodes::{Nodes, PROGRAM, run};

const PARTITIONS: usize = 4;
const TIMEOUT: Duration = Duration::from_secs(60);
const TICK: Duration = Duration::from_millis(20);
const SETTINGS: &[(&str, &str)] = &[
    ("KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS", "1"),
    ("KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS", "3"),
    ("KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "0"),
    ("KAFKA_GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS", "100"),
    ("KAFKA_GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS", "100"),
    ("KAFKA_GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS", "0"),
];

#[tokio::test]
async fn the_consumer_protocol_works() {
    let control = std::env::var("CONTROL_SERVER").ok();
    let nodes = control.is_none().then(|| Nodes::start_with(SETTINGS));
    let server = control.or(nodes.as_ref().map(Nodes::server)).unwrap();
    let case = |name| Case::new(&server, name);
    moved_partitions_deliver_no_record_twice(case("moves").await).await;
    revoked_partitions_wait_for_the_next_poll(case("revoked").await).await;
    subscriptions_change(case("subscribed").await, case("other").await).await;
    a_static_member_keeps_its_partitions(case("static").await).await;
    a_removed_member_cannot_commit(case("removed").await).await;
    a_member_that_does_not_poll_leaves(case("idle").await).await;
    both_protocols_share_a_group(case("mixed").await).await;
    the_tools_read(&case("tools").await);
}

async fn moved_partitions_deliver_no_record_twice(case: Case) {
    // The auto-commit interval is so long that offsets are committed only on revocation and on `close`.
    let config = ConsumerConfig { auto_commit: true, auto_commit_interval: 10 * TIMEOUT, ..case.config() };
    let (mut first, mut second) =
        (case.member_with_assignor(config.clone(), "range"), case.member_with_assignor(config, "range"));
    assert_eq!(read(&mut [&mut first], PARTITIONS).await, [0; PARTITIONS]);
    assert!(read(&mut [&mut first, &mut second], 0).await.is_empty());
    case.write().await;
    assert_eq!(read(&mut [&mut first, &mut second], PARTITIONS).await, [1; PARTITIONS]);
    assert!(case.describe("--state").contains(" range "));
    _ = first.try_close().await;
    case.write().await;
    assert_eq!(read(&mut [&mut second], PARTITIONS).await, [2; PARTITIONS]);
}

async fn revoked_partitions_wait_for_the_next_poll(case: Case) {
    let (mut first, mut second) = (case.member(case.config()), case.member(case.config()));
    read(&mut [&mut first], PARTITIONS).await;
    first.take_rebalances();
    second.poll(TICK).await.unwrap();
    first.poll(TIMEOUT).await.unwrap();
    assert!(matches!(&first.take_rebalances()[..], [Rebalance::Revoked(taken)] if taken.len() == 2));
    second.poll(20 * TICK).await.unwrap();
    assert_eq!(second.assignment().count(), 0);
    first.commit(&first.positions()).await.unwrap();
    read(&mut [&mut first, &mut second], 0).await;
    case.write().await;
    assert_eq!(read(&mut [&mut first, &mut second], PARTITIONS).await, [1; PARTITIONS]);
}

async fn subscriptions_change(case: Case, other: Case) {
    let mut member = case.member(case.config());
    member.subscribe_regex("(").unwrap();
    assert_eq!(refusal(&mut member).await, ErrorCode::InvalidRegularExpression);
    member.subscribe_regex("subscr.*").unwrap();
    read(&mut [&mut member], PARTITIONS).await;
    assert!(member.assignment().all(|partition| *partition.topic == *case.name));
    member.subscribe_pattern(Pattern::new(|topic| topic.starts_with("oth"))).unwrap();
    read(&mut [&mut member], PARTITIONS).await;
    assert!(member.assignment().all(|partition| *partition.topic == *other.name));
    assert!(!case.describe("--members --verbose").contains("subscribed:"), "the expression is removed");
    assert_eq!(
        refusal(&mut case.member_with_assignor(case.config(), "unknown")).await,
        ErrorCode::UnsupportedAssignor
    );
}

async fn a_static_member_keeps_its_partitions(case: Case) {
    let instance =
        || case.member(ConsumerConfig { group_instance_id: Some("i".to_owned()), ..case.config() });
    let (mut first, mut other) = (instance(), case.member(case.config()));
    read(&mut [&mut first, &mut other], 0).await;
    assert_eq!(refusal(&mut instance()).await, ErrorCode::UnreleasedInstanceId);
    first.commit(&first.positions()).await.unwrap();
    other.take_rebalances();
    _ = first.try_close().await;
    tokio::time::sleep(20 * TICK).await;
    read(&mut [&mut other, &mut instance()], 0).await;
    assert!(other.take_rebalances().iter().all(|event| *event == Rebalance::Assigned(Vec::new())));
}

async fn a_removed_member_cannot_commit(case: Case) {
    let mut member = case.member(case.config());
    let mut producer =
        TransactionalProducer::init(case.client.clone(), TransactionalConfig::new("t")).await.unwrap();
    read(&mut [&mut member], PARTITIONS).await;
    let mut transaction = producer.begin().await.unwrap();
    transaction.send_offsets(&member.positions(), &member.group_metadata().unwrap()).await.unwrap();
    transaction.commit().await.unwrap();
    case.write().await;
    read(&mut [&mut member], PARTITIONS).await;

    case.remove_member().await;
    for _ in 0..2 {
        let refused = member.commit(&member.positions()).await.unwrap_err();
        assert_eq!(refused.code(), Some(ErrorCode::UnknownMemberId));
    }
    let mut transaction = producer.begin().await.unwrap();
    let refused = transaction.send_offsets(&member.positions(), &member.group_metadata().unwrap()).await;
    assert!(matches!(refused, Err(TransactionError::Abortable(_))));
    transaction.abort().await.unwrap();
    assert_eq!(read(&mut [&mut member], PARTITIONS).await, [1; PARTITIONS]);
    assert!(has_lost(&mut member));
}

async fn a_member_that_does_not_poll_leaves(case: Case) {
    let mut idle = case.member(ConsumerConfig { max_poll_interval: Duration::from_secs(1), ..case.config() });
    read(&mut [&mut idle], PARTITIONS).await;
    Wait::new(TIMEOUT).every_ms(200).until_async(async || case.describe("--state").contains(" Empty ")).await;
    assert!(idle.commit(&idle.positions()).await.is_err());
    read(&mut [&mut idle], PARTITIONS).await;
    assert!(has_lost(&mut idle));
}

async fn both_protocols_share_a_group(case: Case) {
    let config = ConsumerConfig { auto_commit: true, heartbeat_interval: 5 * TICK, ..case.config() };
    let mut classic = case.subscribe(config.clone());
    let mut upgraded = case.member(config);
    read(&mut [&mut classic], PARTITIONS).await;
    read(&mut [&mut classic, &mut upgraded], 0).await;
    let table = case.describe("--members --verbose");
    assert!([" UPGRADED\n", " true\n", " false\n"].iter().all(|end| table.contains(end)), "{table}");
    _ = upgraded.try_close().await;
    read(&mut [&mut classic], 0).await;
    case.write().await;
    assert_eq!(read(&mut [&mut classic], PARTITIONS).await, [1; PARTITIONS]);
}

fn the_tools_read(case: &Case) {
    let property = "--command-property group.protocol=consumer";
    for (group, line, expected) in [
        (
            "console",
            format!("console-consumer {property} --from-beginning --max-messages 4 --group"),
            "v\nv\nv\nv\n",
        ),
        ("perf", format!("consumer-perf-test {property} --timeout 60000 --num-records 4 --group"), ", 4, "),
        (
            "verifiable",
            "verifiable-consumer --group-protocol consumer --max-messages 4 --group-id".to_owned(),
            "\"success\":true",
        ),
    ] {
        let output = case.tool(&format!("{line} {group} --topic tools"));
        assert!(output.contains(expected), "{line}: {output}");
        assert!(case.tool("groups --list --group-type consumer").contains(group));
    }
}

/// Polls until the partitions are divided evenly among the members and `count` records have arrived. Returns the
/// offsets of the records.
async fn read(members: &mut [&mut Consumer], count: usize) -> Vec<i64> {
    let (start, mut offsets) = (Instant::now(), Vec::new());
    loop {
        for member in members.iter_mut() {
            offsets.extend(member.poll(TICK).await.unwrap().iter().map(|record| record.offset));
        }
        let mut owned: Vec<_> = members.iter().flat_map(|member| member.assignment()).collect();
        owned.sort();
        assert!(owned.windows(2).all(|pair| pair[0] != pair[1]), "a partition has two owners: {owned:?}");
        let share = PARTITIONS / members.len();
        if offsets.len() >= count && members.iter().all(|member| member.assignment().count() == share) {
            return offsets;
        }
        assert!(start.elapsed() < TIMEOUT, "partitions {owned:?}, offsets {offsets:?}");
    }
}

async fn refusal(member: &mut Consumer) -> ErrorCode {
    member.poll(TIMEOUT).await.unwrap_err().code().unwrap()
}

fn has_lost(member: &mut Consumer) -> bool {
    member.take_rebalances().iter().any(|event| matches!(event, Rebalance::Lost(_)))
}

/// A test case with its own topic and group, both called `name`. Each partition starts with one record.
struct Case {
    name: &'static str,
    client: ClientConfig,
}

impl Case {
    async fn new(server: &str, name: &'static str) -> Case {
        println!("case {name}");
        let client = ClientConfig { bootstrap_servers: vec![server.to_owned()], ..Default::default() };
        let case = Case { name, client };
        case.tool(&format!("topics --create --topic {name} --partitions {PARTITIONS}"));
        case.write().await;
        case
    }

    fn tool(&self, line: &str) -> String {
        let line = format!("kafka-{line} --bootstrap-server {}", self.client.bootstrap_servers[0]);
        run(Command::new(PROGRAM).args(line.split(' ')), "")
    }

    fn describe(&self, options: &str) -> String {
        self.tool(&format!("consumer-groups --timeout 60000 --describe --group {} {options}", self.name))
    }

    async fn write(&self) {
        let producer = Producer::new(Cluster::new(self.client.clone()), ProducerConfig::default());
        for partition in (0..).take(PARTITIONS).map(Some) {
            let record = ProducerRecord {
                topic: self.name.into(),
                partition,
                value: Some("v".into()),
                ..Default::default()
            };
            producer.send(record).await.unwrap().wait().await.unwrap();
        }
    }

    fn config(&self) -> ConsumerConfig {
        ConsumerConfig {
            group_id: Some(self.name.to_owned()),
            auto_commit: false,
            offset_reset: OffsetReset::Earliest,
            fetch_max_wait: 2 * TICK,
            ..Default::default()
        }
    }

    fn member(&self, config: ConsumerConfig) -> Consumer {
        self.subscribe(consumer_protocol(config))
    }

    fn member_with_assignor(&self, config: ConsumerConfig, assignor: &str) -> Consumer {
        let mut options = consumer_protocol(config);
        options.remote_assignor = Some(assignor.to_owned());
        self.subscribe(options)
    }

    fn subscribe(&self, options: ConsumerConfig) -> Consumer {
        let mut consumer = Consumer::new(Cluster::new(self.client.clone()), options);
        consumer.subscribe(vec![self.name.to_owned()]).unwrap();
        consumer
    }

    /// Removes the group's only member without notifying it, as a session timeout would.
    async fn remove_member(&self) {
        let table = self.describe("--members");
        let member_id = table.lines().last().unwrap().split_whitespace().nth(1).unwrap().into();
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.name.into(),
            member_id,
            member_epoch: -1,
            ..Default::default()
        };
        let coordinator =
            Cluster::new(self.client.clone()).coordinator(CoordinatorKind::Group, self.name).await;
        assert_eq!(coordinator.unwrap().call(&request).await.unwrap().error_code, 0);
    }
}

fn consumer_protocol(config: ConsumerConfig) -> ConsumerConfig {
    ConsumerConfig { group_protocol: GroupProtocol::Consumer, ..config }
}
