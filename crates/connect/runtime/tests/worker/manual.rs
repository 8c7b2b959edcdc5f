//! Generates the tables of keys in `docs/reference/connectors/`. `REWRITE=1 cargo test connect_reference` rewrites
//! them, and those of `docs/reference/connect-worker.md`.

use std::collections::BTreeSet;

use connect::api::{Plugin, PluginKind};
use testkit::manual::assert_table;

/// The page, the end of the table's first heading, and texts of which one is in the class of each of its plugins.
/// A table has the rows that all its plugins share, except those that an earlier table has shown for one of them.
#[rustfmt::skip]
const TABLES: &[(&str, &str, &[&str])] = &[
    ("cdc", "all CDC sources", &["PostgresConnector", "MySqlConnector", "MariaDbConnector"]),
    ("postgres-cdc", "the PostgreSQL source", &["PostgresConnector"]),
    ("mysql-cdc", "the MySQL and MariaDB sources", &["MySqlConnector", "MariaDbConnector"]),
    ("jdbc", "Confluent's and Aiven's classes", &[".connect.jdbc."]),
    ("jdbc", "the source", &["JdbcSource"]),
    ("jdbc", "all sinks", &["JdbcSink"]),
    ("jdbc", "Confluent's and Aiven's sink", &[".connect.jdbc.JdbcSink"]),
    ("jdbc", "Debezium's sink", &["debezium.connector.jdbc."]),
    ("s3", "all classes", &["S3Sink", "FolderSink"]),
    ("s3", "Confluent's class and the folder sink", &[".S3Sink", "FolderSink"]),
    ("s3", "Confluent's and Aiven's classes", &["S3Sink"]),
    ("s3", "Confluent's class", &[".S3Sink"]),
    ("s3", "the folder sink", &["FolderSink"]),
    ("s3", "Aiven's class", &["ConnectS3Sink"]),
    ("elasticsearch", "both classes", &[".elasticsearch.", ".opensearch."]),
    ("elasticsearch", "Confluent's class", &[".elasticsearch."]),
    ("elasticsearch", "Aiven's class", &[".opensearch."]),
    ("http", "Confluent's sink and source", &["confluent.connect.http."]),
    ("http", "Confluent's sink", &["confluent.connect.http.HttpSink"]),
    ("http", "the source", &["HttpSource"]),
    ("http", "Aiven's sink", &["aiven.kafka.connect.http."]),
    ("http", "the webhook source", &["WebhookSource"]),
    ("mqtt", "both connectors", &[".mqtt."]),
    ("mqtt", "the source", &["MqttSource"]),
    ("mqtt", "the sink", &["MqttSink"]),
    ("rabbitmq", "both connectors", &[".rabbitmq."]),
    ("rabbitmq", "the source", &["RabbitMQSource"]),
    ("rabbitmq", "the sink", &["RabbitMQSink"]),
    ("redis", "Redis' own sink and source", &["com.redis."]),
    ("redis", "Redis' own sink", &["com.redis.kafka.connect.RedisSink"]),
    ("redis", "the source", &["RedisStreamSource"]),
    ("redis", "the cache sink", &[".connect.redis."]),
    ("mirrormaker", "all three connectors", &[".mirror."]),
    ("mirrormaker", "the source and checkpoint connectors", &["MirrorSource", "MirrorCheckpoint"]),
    ("mirrormaker", "`MirrorSourceConnector`", &["MirrorSource"]),
    ("mirrormaker", "`MirrorCheckpointConnector`", &["MirrorCheckpoint"]),
    ("mirrormaker", "`MirrorHeartbeatConnector`", &["MirrorHeartbeat"]),
    ("connectors", "the file source", &["FileStreamSource"]),
    ("connectors", "the file sink", &["FileStreamSink"]),
    ("connectors", "the log file source", &["LogTailSource"]),
    ("connectors", "Datagen", &["Datagen"]),
    ("connectors", "the syslog source", &["SyslogSource"]),
    ("converters", "the converters without a registry", &[".JsonConverter", "StringConverter", ".converters."]),
    ("converters", "`JsonConverter`", &[".JsonConverter"]),
    ("converters", "`StringConverter`", &["StringConverter"]),
    ("converters", "Debezium's converters", &["debezium.converters."]),
    ("converters", "the three registry converters", &["AvroConverter", "ProtobufConverter", "JsonSchemaConverter"]),
    ("converters", "`AvroConverter`", &["AvroConverter"]),
    ("converters", "`ProtobufConverter`", &["ProtobufConverter"]),
    ("converters", "`JsonSchemaConverter`", &["JsonSchemaConverter"]),
];

type Row = [String; 3];

/// The cells of [`connect::api::ConfigDef::markdown`].
fn rows(plugin: &Plugin) -> Vec<Row> {
    let cells = |line: &str| {
        // `assert_table` takes plain text, and escapes it.
        let line = line.replace("**Refused**", "Refused").replace("**No effect.**", "No effect.");
        let mut cells = line[2..line.len() - 2].split(" | ");
        std::array::from_fn(|_| cells.next().unwrap().replace("\\|", "|"))
    };
    let table = plugin.config_def().markdown();
    // Each connector of MirrorMaker also accepts the keys of the other two.
    table.lines().skip(2).filter(|line| !line.contains("Another connector of the flow")).map(cells).collect()
}

fn assert_keys(page: &str, subject: &str, rows: &[Row]) {
    let columns = [&format!("Key of {subject}"), "Default", "Meaning"];
    assert_table(&format!("reference/connectors/{page}.md"), columns, rows);
}

#[test]
fn the_connect_reference_has_the_keys_of_each_plugin() {
    let plugins = connect::built_in_plugins();
    let mut missing: Vec<(&str, Vec<Row>)> = Vec::new();
    let mut transforms = BTreeSet::new();
    for plugin in plugins.iter() {
        // A class that also converts values has all its keys in that role.
        if plugin.kind() == PluginKind::HeaderConverter
            && plugins.find(PluginKind::Converter, &plugin.class).is_ok()
        {
            continue;
        }
        if matches!(plugin.kind(), PluginKind::Transformation | PluginKind::Predicate) {
            // `Cast$Key` and `Cast$Value` have one table.
            let name = plugin.class.rsplit('.').next().unwrap().split('$').next().unwrap();
            transforms.insert((name, rows(plugin)));
        } else {
            missing.push((&plugin.class, rows(plugin)));
        }
    }
    for (name, rows) in transforms.iter().filter(|(_, rows)| !rows.is_empty()) {
        assert_keys("transforms", &format!("`{name}`"), rows);
    }

    for (page, subject, texts) in TABLES {
        let is_member = |class: &str| texts.iter().any(|text| class.contains(text));
        let members: Vec<_> = missing.iter_mut().filter(|(class, _)| is_member(class)).collect();
        let mut shared = members.first().expect(subject).1.clone();
        let mut is_shared = true;
        shared.retain(|row| {
            // A row that refers to the previous one stays with it.
            let may_move = is_shared || !row[2].starts_with("The same");
            is_shared = may_move && members.iter().all(|(_, rows)| rows.contains(row));
            is_shared
        });
        assert_keys(page, subject, &shared);
        for (_, rows) in members {
            rows.retain(|row| !shared.contains(row));
        }
    }
    missing.retain(|(_, rows)| !rows.is_empty());
    assert!(missing.is_empty(), "add a table to TABLES and to its page for these keys: {missing:#?}");
}
