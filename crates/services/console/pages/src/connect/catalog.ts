// What the gallery knows of the built-in connectors: their system, their first keys, and values to start from.
// A plugin that is not named here gets a form from its definitions alone.

import type { Config } from "./api";
import type { t } from "./texts";

export interface Entry {
  system: keyof typeof t.systems;
  purpose: keyof typeof t.purposes;
  /** The first is proposed. The others take the keys of another maker. */
  classes: string[];
  /** The keys of the first class that a user has to decide on, besides the name and a sink's topics. */
  keys: string[];
  start?: Config;
  /** Whether every check connects to the system, or only one that asks for a test. */
  connects?: "always" | "inTest";
  /** Whether a sink takes only records with a schema, or only bytes and texts. */
  takes?: "schema" | "bytes";
}

export const STRING = "org.apache.kafka.connect.storage.StringConverter";
export const BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter";
export const JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter";

const TEXTS = { "key.converter": STRING, "value.converter": STRING };
const RAW = { "key.converter": STRING, "value.converter": BYTES };
const MIRRORED = { "key.converter": BYTES, "value.converter": BYTES, "header.converter": BYTES };
const FILES = {
  "format.class": "io.confluent.connect.s3.format.json.JsonFormat",
  "flush.size": "10000",
  "rotate.schedule.interval.ms": "60000",
  timezone: "UTC",
};
const DATABASE = ["database.hostname", "database.port", "database.user", "database.password"];
const HISTORY = ["schema.history.internal.kafka.bootstrap.servers", "schema.history.internal.kafka.topic"];
const BINLOG = [...DATABASE, "topic.prefix", "table.include.list", "database.server.id", ...HISTORY];
const JDBC = ["connection.url", "connection.user", "connection.password"];
const MQTT = ["mqtt.server.uri", "mqtt.username", "mqtt.password"];
const RABBITMQ = ["rabbitmq.host", "rabbitmq.username", "rabbitmq.password"];
const CLUSTERS = ["source", "target"].flatMap((side) => [`${side}.cluster.alias`, `${side}.cluster.bootstrap.servers`]);
const confluent = (name: string) => `io.confluent.connect.${name}Connector`;
const mirror = (name: string) => [`org.apache.kafka.connect.mirror.Mirror${name}Connector`];

export const CATALOG: Entry[] = [
  {
    system: "postgres",
    purpose: "changes",
    classes: ["io.debezium.connector.postgresql.PostgresConnector"],
    keys: [...DATABASE, "database.dbname", "topic.prefix", "table.include.list", "slot.name"],
    connects: "always",
  },
  {
    system: "mysql",
    purpose: "changes",
    classes: ["io.debezium.connector.mysql.MySqlConnector"],
    keys: BINLOG,
    connects: "always",
  },
  {
    system: "mariadb",
    purpose: "changes",
    classes: ["io.debezium.connector.mariadb.MariaDbConnector"],
    keys: BINLOG,
    connects: "always",
  },
  {
    system: "tables",
    purpose: "readTables",
    connects: "inTest",
    classes: [confluent("jdbc.JdbcSource"), "io.aiven.connect.jdbc.JdbcSourceConnector"],
    keys: [...JDBC, "table.whitelist", "mode", "incrementing.column.name", "timestamp.column.name", "topic.prefix"],
  },
  {
    system: "tables",
    purpose: "writeTables",
    connects: "inTest",
    classes: [
      confluent("jdbc.JdbcSink"),
      "io.debezium.connector.jdbc.JdbcSinkConnector",
      "io.aiven.connect.jdbc.JdbcSinkConnector",
    ],
    keys: [...JDBC, "insert.mode", "pk.mode", "auto.create"],
    start: { "auto.create": "true" },
    takes: "schema",
  },
  {
    system: "s3",
    purpose: "writeObjects",
    connects: "inTest",
    classes: [confluent("s3.S3Sink"), "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector"],
    keys: ["s3.bucket.name", "s3.region", "store.url", "aws.access.key.id", "aws.secret.access.key", "format.class"],
    start: FILES,
  },
  {
    system: "elasticsearch",
    purpose: "index",
    connects: "inTest",
    classes: [confluent("elasticsearch.ElasticsearchSink")],
    keys: ["connection.url", "connection.username", "connection.password", "key.ignore", "schema.ignore"],
    start: { "key.ignore": "true", "schema.ignore": "true" },
  },
  {
    system: "opensearch",
    purpose: "index",
    connects: "inTest",
    classes: ["OpensearchSink", "OpenSearchSink"].map((name) => `io.aiven.kafka.connect.opensearch.${name}Connector`),
    keys: ["connection.url", "connection.username", "connection.password", "key.ignore", "schema.ignore"],
    start: { "key.ignore": "true", "schema.ignore": "true" },
  },
  {
    system: "http",
    purpose: "poll",
    connects: "inTest",
    classes: [confluent("http.HttpSource")],
    keys: ["url", "topic.name.pattern", "http.offset.mode"],
  },
  {
    system: "http",
    purpose: "webhook",
    classes: ["barnabas.connect.WebhookSourceConnector"],
    keys: ["topic", "webhook.port", "webhook.auth.type", "webhook.secret"],
    start: TEXTS,
  },
  {
    system: "http",
    purpose: "post",
    connects: "inTest",
    classes: [confluent("http.HttpSink"), "io.aiven.kafka.connect.http.HttpSinkConnector"],
    keys: ["http.api.url"],
    takes: "bytes",
  },
  {
    system: "mqtt",
    purpose: "subscribe",
    connects: "inTest",
    classes: [confluent("mqtt.MqttSource")],
    keys: [...MQTT, "mqtt.topics", "kafka.topic", "mqtt.qos", "mqtt.clean.session.enabled"],
    start: RAW,
  },
  {
    system: "mqtt",
    purpose: "publish",
    connects: "inTest",
    classes: [confluent("mqtt.MqttSink")],
    keys: [...MQTT, "mqtt.qos"],
    takes: "bytes",
  },
  {
    system: "rabbitmq",
    purpose: "readQueue",
    connects: "inTest",
    classes: [confluent("rabbitmq.RabbitMQSource")],
    keys: [...RABBITMQ, "rabbitmq.queue", "kafka.topic"],
    start: RAW,
  },
  {
    system: "rabbitmq",
    purpose: "publish",
    connects: "inTest",
    classes: [confluent("rabbitmq.sink.RabbitMQSink")],
    keys: [...RABBITMQ, "rabbitmq.exchange", "rabbitmq.routing.key", "rabbitmq.delivery.mode"],
    start: { "rabbitmq.delivery.mode": "PERSISTENT", "rabbitmq.exchange": "" },
    takes: "bytes",
  },
  {
    system: "redis",
    purpose: "readStream",
    connects: "inTest",
    classes: ["com.redis.kafka.connect.RedisStreamSourceConnector"],
    keys: ["redis.uri", "redis.stream.name", "topic"],
    start: { "key.converter": STRING },
  },
  {
    system: "redis",
    purpose: "writeRedis",
    connects: "inTest",
    classes: ["com.redis.kafka.connect.RedisSinkConnector"],
    keys: ["redis.uri", "redis.type", "redis.keyspace"],
  },
  {
    system: "redis",
    purpose: "cache",
    connects: "inTest",
    classes: ["com.github.jcustenborder.kafka.connect.redis.RedisSinkConnector"],
    keys: ["redis.hosts"],
    takes: "bytes",
  },
  {
    system: "files",
    purpose: "tail",
    classes: ["barnabas.connect.LogTailSourceConnector"],
    keys: ["paths", "topic"],
    start: TEXTS,
  },
  {
    system: "files",
    purpose: "readFile",
    classes: ["org.apache.kafka.connect.file.FileStreamSourceConnector"],
    keys: ["file", "topic"],
    start: TEXTS,
  },
  {
    system: "files",
    purpose: "writeFolder",
    classes: ["barnabas.connect.FolderSinkConnector"],
    keys: ["store.url", "format.class"],
    start: FILES,
  },
  {
    system: "files",
    purpose: "writeFile",
    classes: ["org.apache.kafka.connect.file.FileStreamSinkConnector"],
    keys: ["file"],
    takes: "bytes",
  },
  {
    system: "syslog",
    purpose: "syslog",
    classes: [confluent("syslog.SyslogSource")],
    keys: ["topic", "syslog.listener", "syslog.port"],
  },
  {
    system: "kafka",
    purpose: "mirror",
    connects: "inTest",
    classes: mirror("Source"),
    keys: [...CLUSTERS, "topics"],
    start: MIRRORED,
  },
  {
    system: "kafka",
    purpose: "checkpoints",
    connects: "inTest",
    classes: mirror("Checkpoint"),
    keys: [...CLUSTERS, "groups"],
    start: MIRRORED,
  },
  {
    system: "kafka",
    purpose: "heartbeats",
    connects: "inTest",
    classes: mirror("Heartbeat"),
    keys: CLUSTERS,
    start: MIRRORED,
  },
  {
    system: "samples",
    purpose: "generate",
    classes: ["io.confluent.kafka.connect.datagen.DatagenConnector"],
    keys: ["kafka.topic", "quickstart", "max.interval"],
    start: { quickstart: "orders", "key.converter": STRING },
  },
];

export function entryOf(plugin: string): Entry | undefined {
  return CATALOG.find((entry) => entry.classes.includes(plugin));
}

/** The entry, if its keys and values are those of this class. */
export function proposedEntry(plugin: string): Entry | undefined {
  return CATALOG.find((entry) => entry.classes[0] === plugin);
}
