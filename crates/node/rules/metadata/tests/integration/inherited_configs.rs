//! Configs that another release of Kafka has stored, and that Barnabas does not know.

use metadata::controller::Outcome;
use protocol::messages::IncrementalAlterConfigsRequest;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::records::metadata::{ConfigRecord, MetadataRecord};
use protocol::{ErrorCode, Str};

use crate::harness::Harness;

const TOPIC: i8 = 2;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;
const NAME: &str = "orders";

/// Sets or deletes one config. Returns the number of records and the error.
fn alter(cluster: &mut Harness, resource_type: i8, name: &str, value: Option<&str>) -> (usize, ErrorCode) {
    let config_operation = i8::from(value.is_none());
    let configs = vec![AlterableConfig { name: name.into(), config_operation, value: value.map(Str::from) }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: NAME.into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let (records, reply) = cluster.run(|controller, _| controller.incremental_alter_configs(&request, true));
    (records.len(), reply.responses[0].error_code.into())
}

#[test]
fn an_unknown_stored_config_does_not_block_other_changes() {
    for (resource_type, inherited, known) in [
        (TOPIC, "message.timestamp.difference.max.ms", "retention.ms"),
        (GROUP, "streams.task.offset.interval.ms", "consumer.session.timeout.ms"),
        (CLIENT_METRICS, "future.ms", "interval.ms"),
    ] {
        let mut cluster = Harness::ready(1);
        let topic = CreatableTopic {
            name: NAME.into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        cluster.create(vec![topic]);
        let record = ConfigRecord {
            resource_type,
            resource_name: NAME.into(),
            name: inherited.into(),
            value: Some("60000".into()),
        };
        cluster.apply(Outcome { records: vec![MetadataRecord::Config(record)], atomic: true, reply: () });

        // The inherited config is kept for a rollback, so there is only one record.
        assert_eq!(alter(&mut cluster, resource_type, known, Some("50000")), (1, ErrorCode::None), "{known}");
        let (records, error) = alter(&mut cluster, resource_type, inherited, Some("1"));
        assert!(records == 0 && error.is_error(), "{inherited} can be changed");
        assert_eq!(alter(&mut cluster, resource_type, inherited, None), (1, ErrorCode::None), "{inherited}");
    }
}
