//! Worker properties that are refused, those that get a warning, and their tables in the manual.

use super::*;
use crate::testing::{assert_reference, properties, reference_row};

fn read(mode: Mode, more: &str) -> Result<WorkerSettings, Error> {
    let of_mode = match mode {
        Mode::Standalone => "offset.storage.file.filename=o",
        Mode::Distributed => "group.id=g\noffset.storage.topic=o",
    };
    let text = format!("bootstrap.servers=h:1\nkey.converter=K\nvalue.converter=V\n{of_mode}\n{more}");
    WorkerSettings::read(&properties(&text), mode, &|name| name.ends_with("listeners"))
}

#[test]
fn the_connect_reference_has_the_properties_of_workers() {
    let rows = |table: &[Definition]| -> Vec<_> {
        let row = |key: &Definition| {
            reference_row(key.name, key.default_text(), key.default == definition::REQUIRED, key.doc)
        };
        table.iter().map(row).collect()
    };
    assert_reference("Property of every worker", &rows(keys::COMMON));
    assert_reference("Property of a standalone worker", &rows(keys::STANDALONE));

    // `internal_topic` has no table, so the defaults come from a topic that it has read.
    let OffsetStorage::Topic(topic) = read(Mode::Distributed, "").unwrap().offset_storage else { panic!() };
    let mut distributed = rows(keys::DISTRIBUTED);
    let replicas = topic.creation.replication_factor.to_string();
    for (prefix, content) in [("config", "configs"), ("status", "statuses"), ("offset", "sources' offsets")] {
        let doc = format!("The compacted topic of the {content}. It is created if it is missing.");
        distributed.push(reference_row(&format!("{prefix}.storage.topic"), None, true, &doc));
        let name = format!("{prefix}.storage.replication.factor");
        distributed.push(reference_row(
            &name,
            Some(&replicas),
            false,
            "Its replicas. -1 is the broker's default.",
        ));
    }
    let partitions = topic.creation.partitions.to_string();
    distributed.push(reference_row("offset.storage.partitions", Some(&partitions), false, "Its partitions."));
    assert_reference("Property of a distributed worker", &distributed);
}

#[test]
fn each_property_works_or_is_named() {
    use Mode::{Distributed, Standalone};
    for (mode, line, expected) in [
        (Standalone, "listeners=http://:1\nadmin.listeners=\nproducer.linger.ms=1\nclient.id=a", Ok(None)),
        (Standalone, "listeners=https://:1\nssl.keystore.location=k", Ok(None)),
        (Distributed, "offset.storage.min.insync.replicas=2\nexactly.once.source.support=Enabled", Ok(None)),
        (Standalone, "plugin.path=/a", Ok(Some("all plugins are built in"))),
        (Standalone, "group.id=g", Ok(Some("belongs to distributed workers"))),
        (Standalone, "offset.flush.intervall.ms=1", Ok(Some("Did you mean 'offset.flush.interval.ms'?"))),
        (Standalone, "consumer.max.pol.records=1", Ok(Some("Did you mean 'max.poll.records'?"))),
        (Standalone, "compression.type=lz4", Ok(Some("Set 'producer.compression.type'"))),
        (Standalone, "client.id=${env:A}", Ok(Some("is not replaced"))),
        (Standalone, "security.protocol=SSL", Ok(Some("Set producer.security.protocol"))),
        (Standalone, "exactly.once.source.support=enabled", Err("cannot run sources exactly once")),
        (Standalone, "securty.protocol=SSL", Err("Did you mean 'security.protocol'?")),
        (Standalone, "ssl.truststore.location=t", Err("without security.protocol")),
        (Standalone, "producer.acks=2", Err("producer.*: Invalid value 2")),
        (Standalone, "connector.client.config.override.policy=Some", Err("must be one of")),
        (Standalone, "connector.client.config.override.allowlist=acks", Err("policy=Allowlist")),
        (Distributed, "offset.storage.partitions=0", Err("0 for configuration offset.storage.partitions")),
        (Distributed, "offset.storage.topic=", Err("configuration offset.storage.topic")),
    ] {
        match (read(mode, line).map(|settings| settings.warnings), expected) {
            (Ok(warnings), Ok(None)) if warnings.is_empty() => {}
            (Ok(warnings), Ok(Some(part))) if warnings.len() == 1 && warnings[0].contains(part) => {}
            (Err(error), Err(part)) if error.to_string().contains(part) => {}
            (found, _) => panic!("{line}: {found:?}"),
        }
    }
}

#[test]
fn sources_commit_more_often_unless_the_interval_is_set() {
    for (line, expected) in [("", [5, 60]), ("offset.flush.interval.ms=60000", [60, 60])] {
        let settings = read(Mode::Standalone, line).unwrap();
        assert_eq!(
            [settings.source_flush_interval, settings.flush_interval].map(|time| time.as_secs()),
            expected
        );
    }
}
