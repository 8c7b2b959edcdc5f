//! The typed admin calls for consumer groups and configs.

use std::collections::BTreeMap;
use std::time::Duration;

use barnabas_client::*;
use testkit::wait_until_async;

use crate::queue::Queue;

fn code<T: std::fmt::Debug>(outcome: Result<T, Error>) -> ErrorCode {
    outcome.unwrap_err().code().unwrap()
}

fn at(offset: i64) -> Committed {
    Committed { offset, leader_epoch: Some(0), metadata: format!("note {offset}") }
}

async fn listed(admin: &Admin, group: &str, filter: GroupFilter) -> bool {
    admin.list_groups(&filter).await.unwrap().iter().any(|listing| listing.group_id == group)
}

async fn check_group_with_a_member(name: &str, protocol: GroupProtocol, own_type: &str) {
    let queue = Queue::new(name, 2, &[]).await;
    let admin = &queue.admin;
    let group = &format!("{name}-readers");
    let options = ConsumerConfig {
        group_protocol: protocol,
        group_id: Some(group.clone()),
        auto_commit: false,
        ..Default::default()
    };
    let config = ClientConfig { client_id: "reader".into(), ..admin.cluster.config().clone() };
    let mut consumer = Consumer::new(Cluster::new(config), options);
    consumer.subscribe(vec![name.to_owned()]).unwrap();
    wait_until_async(async || {
        consumer.poll(Duration::from_millis(20)).await.unwrap();
        consumer.assignment().count() == 2
            && listed(admin, group, GroupFilter::default().states(["stable"])).await
    })
    .await;
    let offsets = BTreeMap::from([(queue.partition(0), at(0)), (queue.partition(1), at(0))]);
    consumer.commit(&offsets).await.unwrap();

    let described = admin.describe_consumer_group(group).await.unwrap();
    let is_new = protocol == GroupProtocol::Consumer;
    let partitions = vec![queue.partition(0), queue.partition(1)];
    assert_eq!((described.protocol, described.state.as_str()), (protocol, "Stable"));
    assert_eq!(described.assignor, if is_new { "uniform" } else { "range" });
    assert_eq!(described.epoch.is_some(), is_new);
    assert!(admin.brokers().await.unwrap().contains(&described.coordinator.unwrap().0));
    let [member] = &described.members[..] else { panic!("{described:?}") };
    assert_eq!((member.client_id.as_str(), &member.assignment), ("reader", &partitions));
    assert_eq!(member.target_assignment.as_ref(), is_new.then_some(&partitions));
    assert_eq!(member.protocol, is_new.then_some(protocol));

    assert!(listed(admin, group, GroupFilter::default().types([own_type])).await);
    for filter in [GroupFilter::default().types(["share"]), GroupFilter::default().states(["Empty"])] {
        assert!(!listed(admin, group, filter).await);
    }

    assert_eq!(code(admin.delete_group(group).await), ErrorCode::NonEmptyGroup);
    let refused = admin.alter_group_offsets(group, &[(queue.partition(0), at(7))].into()).await;
    assert!(refused.unwrap_err().to_string().contains("has members"));
    let mut outcomes = admin.delete_group_offsets(group, &partitions).await.unwrap();
    assert_eq!(code(outcomes.remove(&partitions[0]).unwrap()), ErrorCode::GroupSubscribedToTopic);
    assert_eq!(admin.group_offsets(group).await.unwrap(), offsets);

    consumer.try_close().await.unwrap();
    admin.delete_group(group).await.unwrap();
    assert!(!listed(admin, group, GroupFilter::default()).await);
    assert_eq!(code(admin.describe_consumer_group(group).await), ErrorCode::GroupIdNotFound);
    assert_eq!(code(admin.delete_group(group).await), ErrorCode::GroupIdNotFound);
}

#[tokio::test]
async fn a_classic_group_is_described_and_deleted() {
    check_group_with_a_member("admin-classic", GroupProtocol::Classic, "Classic").await;
}

#[tokio::test]
async fn a_group_of_the_consumer_protocol_is_described_and_deleted() {
    check_group_with_a_member("admin-consumer", GroupProtocol::Consumer, "consumer").await;
}

#[tokio::test]
async fn offsets_are_set_read_and_deleted() {
    let queue = Queue::new("admin-offsets", 3, &[]).await;
    let admin = &queue.admin;
    let group = "admin-offsets-readers";
    queue.fill(10).await;
    assert!(admin.group_offsets(group).await.unwrap().is_empty());
    assert_eq!(
        code(admin.delete_group_offsets(group, &[queue.partition(0)]).await),
        ErrorCode::GroupIdNotFound
    );

    let offsets = BTreeMap::from([(queue.partition(0), at(3)), (queue.partition(1), at(5))]);
    admin.alter_group_offsets(group, &offsets).await.unwrap();
    let negative = admin.alter_group_offsets(group, &[(queue.partition(0), at(LATEST))].into()).await;
    assert!(matches!(negative, Err(Error::Config(_))), "{negative:?}");
    let missing = admin.alter_group_offsets(group, &[(queue.partition(9), at(1))].into()).await;
    assert_eq!(code(missing), ErrorCode::UnknownTopicOrPartition);
    assert_eq!(admin.group_offsets(group).await.unwrap(), offsets);

    let lags = admin.group_lag(group).await.unwrap().into_values().map(Result::unwrap);
    let lags: Vec<_> = lags.map(|found| (found.committed, found.end_offset, found.lag)).collect();
    assert_eq!(lags, [(3, 10, 7), (5, 0, 0)]);

    let outcomes = admin.delete_group_offsets(group, &[queue.partition(0)]).await.unwrap();
    assert!(outcomes[&queue.partition(0)].is_ok());
    assert_eq!(admin.group_offsets(group).await.unwrap(), [(queue.partition(1), at(5))].into());
}

async fn reaches(admin: &Admin, resource: &ConfigResource, key: &str, value: &str, source: ConfigSource) {
    wait_until_async(async || {
        let configs = admin.describe_configs(resource).await.unwrap();
        configs.get(key).is_some_and(|entry| entry.value.as_deref() == Some(value) && entry.source == source)
    })
    .await;
}

#[tokio::test]
async fn each_kind_of_resource_has_its_configs() {
    let queue = Queue::new("admin-resources", 1, &[]).await;
    let admin = &queue.admin;
    let broker = NodeId(admin.brokers().await.unwrap()[0]);
    let name = || queue.name.clone();
    for (resource, key, value, source) in [
        (ConfigResource::Topic(name()), "retention.ms", "86400000", ConfigSource::Topic),
        (ConfigResource::BrokerDefaults, "log.roll.jitter.ms", "1", ConfigSource::BrokerDefaults),
        (ConfigResource::Broker(broker), "log.roll.jitter.ms", "2", ConfigSource::Broker),
        (ConfigResource::ClientMetrics(name()), "interval.ms", "60000", ConfigSource::ClientMetrics),
        (ConfigResource::Group(name()), "consumer.session.timeout.ms", "50000", ConfigSource::Group),
    ] {
        admin.alter_configs(&resource, &[ConfigChange::set(key, value)]).await.unwrap();
        reaches(admin, &resource, key, value, source).await;
    }
    let loggers = admin.describe_configs(&ConfigResource::BrokerLoggers(broker)).await.unwrap();
    assert_eq!(loggers["root"].source, ConfigSource::BrokerLoggers);
    let configs = admin.describe_configs(&ConfigResource::Broker(broker)).await.unwrap();
    assert!(configs["node.id"].is_read_only && configs["ssl.key.password"].is_sensitive);
    assert_eq!(configs["node.id"].source, ConfigSource::Static);
    let missing = admin.describe_configs(&ConfigResource::Topic("admin-missing".into())).await;
    assert_eq!(code(missing), ErrorCode::UnknownTopicOrPartition);
}

#[tokio::test]
async fn changes_of_configs_apply_together_or_not_at_all() {
    const POLICY: &str = "cleanup.policy";
    let queue = Queue::new("admin-changes", 1, &[]).await;
    let admin = &queue.admin;
    let topic = &ConfigResource::Topic(queue.name.clone());
    let changes = [ConfigChange::set("retention.ms", "1000000"), ConfigChange::set("segment.ms", "soon")];
    assert_eq!(code(admin.validate_configs(topic, &changes).await), ErrorCode::InvalidConfig);
    assert_eq!(code(admin.alter_configs(topic, &changes).await), ErrorCode::InvalidConfig);
    admin.validate_configs(topic, &changes[..1]).await.unwrap();
    assert!(!format!("{changes:?}").contains("soon"));
    for (change, value, source) in [
        (ConfigChange::append(POLICY, "compact"), "delete,compact", ConfigSource::Topic),
        (ConfigChange::subtract(POLICY, "delete"), "compact", ConfigSource::Topic),
        (ConfigChange::delete(POLICY), "delete", ConfigSource::Default),
    ] {
        admin.alter_configs(topic, &[change]).await.unwrap();
        reaches(admin, topic, POLICY, value, source).await;
    }
    assert_ne!(admin.describe_configs(topic).await.unwrap()["retention.ms"].source, ConfigSource::Topic);
}
