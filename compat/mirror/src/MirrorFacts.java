package org.apache.kafka.connect.mirror;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.runtime.ConnectorConfig;

/** Prints the fixture of crate connect-mirror: Java's names, bytes, keys, and configs for the mm2.properties that the argument names. */
public class MirrorFacts {
    private static final ObjectMapper JSON = new ObjectMapper();

    private static void print(Object... line) throws Exception {
        System.out.println(JSON.writeValueAsString(line));
    }

    private static void record(String kind, byte[] key, byte[] value, Map<String, ?> partition) throws Exception {
        print("record", kind, HexFormat.of().formatHex(key), HexFormat.of().formatHex(value), JSON.writeValueAsString(partition));
    }

    private static void names(String policyClass, String separator, String shapesInternalNames) throws Exception {
        var settings = new TreeMap<>(Map.of("name", "n", "connector.class", "c", "source.cluster.alias", "a", "target.cluster.alias", "b",
            "replication.policy.class", MirrorFacts.class.getPackageName() + "." + policyClass, "replication.policy.separator", separator,
            "replication.policy.internal.topic.separator.enabled", shapesInternalNames, "topics", "o.*,.*s,.*al,..x", "topics.exclude", "ou.*"));
        var config = new MirrorSourceConfig(settings);
        var policy = config.replicationPolicy();
        var source = new MirrorSourceConnector(new SourceAndTarget("a", "b"), policy, config.topicFilter(), null);
        var task = new MirrorCheckpointTask("a", "b", policy, null, Set.of(), Map.of(), null);
        var rows = new ArrayList<Object>();
        for (String pattern : ("orders out other/ b/orders c/b/orders c/orders b/ b// /b/s a/orders heartbeats b/heartbeats c/heartbeats c/b/heartbeats "
            + "myheartbeats __x .ax mm2-offsets.b.internal mm2-offset-syncs/b/internal c/checkpoints/internal c.checkpoints.internal my/internal z").split(" ")) {
            String topic = pattern.replace("/", separator);
            rows.add(List.of(topic, source.shouldReplicateTopic(topic), source.formatRemoteTopic(topic), task.renameTopicPartition(new TopicPartition(topic, 0)).topic()));
        }
        print("names", settings, List.of(policy.offsetSyncsTopic("b"), policy.offsetSyncsTopic("a"), policy.checkpointsTopic("a")), rows);
    }

    public static void main(String[] args) throws Exception {
        var partition = new TopicPartition("a.orders", 7);
        var heartbeat = new Heartbeat("a", "bé", 1700000000000L);
        record("heartbeat", heartbeat.recordKey(), heartbeat.recordValue(), heartbeat.connectPartition());
        var checkpoint = new Checkpoint("billing", partition, 500, 300, "note");
        record("checkpoint", checkpoint.recordKey(), checkpoint.recordValue(), checkpoint.connectPartition());
        var sync = new OffsetSync(partition, 500, 300);
        record("sync", sync.recordKey(), sync.recordValue(), MirrorUtils.wrapPartition(partition, "a"));
        for (String policy : List.of("DefaultReplicationPolicy", "IdentityReplicationPolicy")) {
            names(policy, ".", "true");
            names(policy, "--", "true");
            names(policy, "_", "false");
        }
        for (ConfigDef keys : List.of(MirrorSourceConfig.CONNECTOR_CONFIG_DEF, MirrorHeartbeatConfig.CONNECTOR_CONFIG_DEF, MirrorCheckpointConfig.CONNECTOR_CONFIG_DEF)) {
            var own = keys.configKeys().values().stream().filter(key -> !ConnectorConfig.configDef().names().contains(key.name));
            print("keys", own.map(key -> key.name.matches("(ssl|sasl)\\..*") ? List.of(key.name)
                : Arrays.asList(key.name, key.type.name(), key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null)).toList());
        }
        var properties = new Properties();
        properties.load(new StringReader(Files.readString(Path.of(args[0]))));
        var file = new MirrorMakerConfig(Utils.propsToStringMap(properties));
        for (var pair : file.clusterPairs()) {
            print("flow", pair.source(), pair.target(), new TreeMap<>(file.workerConfig(pair)), new TreeMap<>(file.connectorBaseConfig(pair, MirrorSourceConnector.class)));
        }
    }
}
