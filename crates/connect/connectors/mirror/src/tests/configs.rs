//! What bad and doubtful configs are answered with.

use client::parse_properties;
use connect_api::testing::{properties, run};
use connect_api::{SourceConnector, SourceOffset, SourceOffsetChanges, SourcePartition};
use serde_json::json;

use crate::checkpoint::MirrorCheckpoint;
use crate::source::MirrorSource;
use crate::{MirrorPlan, keys, plan_mirroring};

const TWO: &str = "clusters=a,b\na.bootstrap.servers=a:1\nb.bootstrap.servers=b:1\n";

fn plan(file: &str, targets: &[&str]) -> Result<MirrorPlan, String> {
    let targets: Vec<String> = targets.iter().map(ToString::to_string).collect();
    plan_mirroring(&parse_properties(file.as_bytes()).unwrap(), &targets)
}

#[test]
fn the_example_file_gives_valid_connectors_and_no_warning() {
    let plan =
        plan(include_str!("../../../../../../config/connect-mirror-maker.properties"), &["B"]).unwrap();
    assert_eq!((plan.flows.len(), plan.flows[0].source.as_str(), plan.warnings.len()), (1, "A", 0));
    for (_, config) in &plan.flows[0].connectors {
        let config = keys::of_all().parse(config).unwrap();
        assert_eq!(run(MirrorSource::validate(&config)), []);
        assert_eq!(run(MirrorCheckpoint::validate(&config)), []);
    }
}

#[test]
fn a_bad_file_is_refused_with_advice() {
    for (more, targets, advice) in [
        ("clusters=a", &[][..], "set a->b.enabled=true"),
        ("emit.heartbeats.enabled=false", &[], "set a->b.enabled=true"),
        ("a->b.enabled=yes", &[], "either true or false"),
        ("clusters=a,b,c", &[], "Set c.bootstrap.servers"),
        ("exactly.once.source.support=enabled", &[], "b.exactly.once.source.support"),
        ("", &["c"], "has the clusters a, b"),
    ] {
        let error = plan(&format!("{TWO}{more}"), targets).unwrap_err();
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn each_key_without_effect_gets_a_warning() {
    let warnings = plan(super::java::FILE, &[]).unwrap().warnings;
    let advice = [
        "clusters a, b, c",
        "internal.rest=true",
        "Put a cluster before",
        "Did you mean 'replication.factor'",
    ];
    assert_eq!(warnings.len(), advice.len(), "{warnings:?}");
    assert!(warnings.iter().zip(advice).all(|(warning, advice)| warning.contains(advice)), "{warnings:?}");
    let with_rest =
        plan(&format!("{TWO}dedicated.mode.enable.internal.rest=true\nlisteners=http://:1"), &[]).unwrap();
    assert_eq!(
        (with_rest.internal_rest, with_rest.warnings.len()),
        (Some(properties(&[("listeners", "http://:1")])), 0)
    );
}

#[test]
fn a_setting_that_would_lose_a_protection_is_refused() {
    for (key, value, advice) in [
        ("security.protocol", "SSL", "Set source.cluster.security.protocol"),
        ("source.cluster.security.protocl", "SSL", "Did you mean 'security.protocol'"),
        ("target.cluster.sasl.mechanism", "PLAIN", "without security.protocol"),
        ("source.consumer.config.providers", "file", "Set them in the worker"),
        ("source.consumer.isolation.level", "committed", "read_committed"),
        ("target.cluster.bootstrap.servers", "", "has no address"),
    ] {
        let servers =
            [("source.cluster.bootstrap.servers", "a:1"), ("target.cluster.bootstrap.servers", "b:1")];
        let config = properties(&[("source.cluster.alias", "a"), servers[0], servers[1], (key, value)]);
        let errors = run(MirrorSource::validate(&keys::of_source().parse(&config).unwrap()));
        assert!(errors.first().is_some_and(|error| error.message.contains(advice)), "{key}: {errors:?}");
    }
}

#[test]
fn only_a_reader_of_uncommitted_records_cannot_copy_exactly_once() {
    let keys = [
        ("source.cluster.alias", "a"),
        ("source.cluster.bootstrap.servers", "a:1"),
        ("target.cluster.bootstrap.servers", "b:1"),
        ("exactly.once.support", "required"),
        ("consumer.isolation.level", "read_uncommitted"),
    ];
    for (keys, error_count) in [(&keys[..4], 0), (&keys[..], 1)] {
        let config = keys::of_source().parse(&properties(keys)).unwrap();
        assert_eq!(run(MirrorSource::validate(&config)).len(), error_count);
    }
}

#[test]
fn offsets_that_a_user_sets_are_checked() {
    let config = keys::of_source().parse(&properties(&[("source.cluster.alias", "a")])).unwrap();
    let good = json!({"cluster": "a", "group": "g", "topic": "t", "partition": 0});
    let changes = |partition: &serde_json::Value, offset: Option<i64>| {
        let partition = SourcePartition::from(partition.as_object().unwrap().clone());
        SourceOffsetChanges::from([(partition, offset.map(|offset| SourceOffset::number("offset", offset)))])
    };
    for (partition, offset, problem) in [
        (&good, Some(5), ""),
        (&json!({}), None, ""),
        (&good, Some(-1), "cannot be negative"),
        (&json!({"cluster": "a"}), Some(5), "missing the 'topic' key"),
        (&json!({"cluster": 1}), Some(5), "must be a string"),
        (&json!({"cluster": "a", "topic": "t", "partition": 1i64 << 31}), Some(5), "must be an integer"),
    ] {
        let error = run(MirrorSource::alter_offsets(&config, &changes(partition, offset)))
            .err()
            .map(|error| error.to_string());
        assert!(
            error.as_ref().map_or(problem.is_empty(), |error| !problem.is_empty() && error.contains(problem)),
            "{error:?}"
        );
    }
    assert!(run(MirrorCheckpoint::alter_offsets(&config, &changes(&good, Some(5)))).is_err());
}
