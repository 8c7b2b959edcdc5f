import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/**
 * The clients of `cargo xtask interop tiering`: `Tiering BOOTSTRAP BUCKET`. Each line of the input is a command, and the
 * line `done` follows its output. A failure ends the program. The producers live through all restarts of the brokers.
 */
public class Tiering {
    static final long TIMEOUT_MS = 120_000;

    final String servers;
    final Path bucket;
    final Admin admin;
    final Producer<String, String> idempotent, spanning, brief;
    final Consumer<String, String> uncommitted, committed;
    private final List<TieredTopic> lasting = new ArrayList<>();
    private TieredTopic backlog;
    private int rotations = 0;
    private int topics = 0;

    public static void main(String[] arguments) {
        try {
            Tiering cluster = new Tiering(arguments[0], Path.of(arguments[1]));
            BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                String[] words = line.split(" ");
                switch (words[0]) {
                    case "answers" -> new TieredAnswers(cluster).print();
                    case "round" -> cluster.round();
                    case "hold-back" -> cluster.holdBack(Integer.parseInt(words[1]));
                    case "catch-up" -> cluster.catchUp();
                    case "join" -> cluster.join(Integer.parseInt(words[1]), Integer.parseInt(words[2]), words[3].equals("kafka"));
                    case "skip" -> cluster.skip(Integer.parseInt(words[1]), Integer.parseInt(words[2]));
                    case "delete" -> cluster.delete(Integer.parseInt(words[1]), Integer.parseInt(words[2]));
                    default -> throw new IllegalArgumentException(line);
                }
                System.out.println("done");
            }
        } catch (Throwable failure) {
            failure.printStackTrace(System.out);
        }
        Runtime.getRuntime().halt(1);
    }

    Tiering(String servers, Path bucket) {
        this.servers = servers;
        this.bucket = bucket;
        admin = Admin.create(Map.of("bootstrap.servers", servers));
        idempotent = producer(null);
        spanning = producer("spanning");
        brief = producer("brief");
        uncommitted = consumer("read_uncommitted");
        committed = consumer("read_committed");
    }

    private Producer<String, String> producer(String transactionalId) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", servers, "batch.size", 1500, "max.block.ms", TIMEOUT_MS));
        config.put("transactional.id", transactionalId);
        // Kafka can refuse the first batch for a new topic, accept the second, and then never take the first.
        config.put("max.in.flight.requests.per.connection", 1);
        Producer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        if (transactionalId != null) producer.initTransactions();
        return producer;
    }

    private Consumer<String, String> consumer(String isolation) {
        // Fetches smaller than a segment begin and end inside segments and chunks.
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "isolation.level", isolation, "auto.offset.reset", "none",
            "max.partition.fetch.bytes", 11_000, "fetch.max.wait.ms", 20);
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    /** Writes to the lasting topics, gives each partition the next leader, and compares everything that was ever written. */
    private void round() throws Exception {
        if (lasting.isEmpty()) {
            List<List<Integer>> replicas = List.of(rotated(0), rotated(1), rotated(2));
            lasting.add(new TieredTopic(this, "keep-active", TieredTopic.KEEP_ACTIVE, replicas));
            lasting.add(new TieredTopic(this, "keep-nothing", TieredTopic.KEEP_NOTHING, replicas));
        }
        // A restart has moved leaders away from the new program.
        assignLasting();
        for (TieredTopic topic : lasting) topic.write();
        for (TieredTopic topic : lasting) topic.awaitUpload();
        rotations++;
        assignLasting();
        for (TieredTopic topic : lasting) topic.verify();
    }

    /** Fills a topic on one broker without uploading it. */
    private void holdBack(int node) throws Exception {
        backlog = new TieredTopic(this, "backlog-" + ++topics, Map.of("remote.storage.enable", "false"), List.of(List.of(node)));
        backlog.write();
    }

    /** Uploads the segments that another program has written. Each needs a snapshot of the producers at its end. */
    private void catchUp() throws Exception {
        alter(backlog.name, tiered(TieredTopic.KEEP_ACTIVE));
        backlog.awaitUpload();
        backlog.verify();
    }

    private void assignLasting() throws Exception {
        Map<TopicPartition, List<Integer>> replicas = new HashMap<>();
        for (TieredTopic topic : lasting) {
            for (int index = 0; index < 3; index++) replicas.put(topic.partition(index), rotated(index + rotations));
        }
        assign(replicas);
    }

    private static List<Integer> rotated(int by) {
        return List.of(1 + by % 3, 1 + (by + 1) % 3, 1 + (by + 2) % 3);
    }

    /**
     * Moves partitions to a broker that has never had them. It must take its epochs and producers from the other's upload.
     * A new replica of Kafka 4.3.1 loses the producers, also among brokers of Kafka, and then shows aborted records of a
     * transaction that was open at its first offset. So it gets no such transaction.
     */
    private void join(int from, int to, boolean isKafka) throws Exception {
        for (Map<String, String> retention : isKafka ? List.of(TieredTopic.KEEP_NOTHING) : List.of(TieredTopic.KEEP_ACTIVE, TieredTopic.KEEP_NOTHING)) {
            TieredTopic topic = new TieredTopic(this, "moved-" + ++topics, retention, List.of(List.of(from)));
            TopicPartition partition = topic.partition(0);
            topic.write();
            topic.awaitUpload();
            Set<String> producers = producers(partition);
            expect("the number of producers of " + partition, 3, producers.size());
            long localStart = offset(partition, OffsetSpec.earliestLocal());
            assign(Map.of(partition, List.of(to)));
            if (!isKafka) expect("the producers of " + partition, producers, producers(partition));
            expect("a local start of " + partition + " from " + localStart, true, offset(partition, OffsetSpec.earliestLocal()) >= localStart);
            topic.write();
            topic.awaitUpload();
            topic.verify();
        }
    }

    /** With KIP-1023, a new replica also skips the uploaded segments that the leader still has. */
    private void skip(int from, int to) throws Exception {
        ConfigResource broker = new ConfigResource(ConfigResource.Type.BROKER, String.valueOf(to));
        AlterConfigOp enable = new AlterConfigOp(new ConfigEntry("follower.fetch.last.tiered.offset.enable", "true"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(broker, List.of(enable))).all().get();
        TieredTopic topic = new TieredTopic(this, "skipped-" + ++topics, Map.of("local.retention.bytes", "45000"), List.of(List.of(from)));
        TopicPartition partition = topic.partition(0);
        topic.writeWithoutTransactions();
        // Kafka skips only if the leader lacks the first offset.
        until("the uploads of " + partition, () -> offset(partition, OffsetSpec.latestTiered()) > 180 && offset(partition, OffsetSpec.earliestLocal()) > 0);
        assign(Map.of(partition, List.of(to)));
        expect("a local start of " + partition + " after 180", true, offset(partition, OffsetSpec.earliestLocal()) > 180);
        topic.verify();
    }

    private Set<String> producers(TopicPartition partition) throws Exception {
        Set<String> producers = new TreeSet<>();
        for (ProducerState state : admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers()) {
            producers.add(state.producerId() + " " + state.producerEpoch() + " " + state.lastSequence());
        }
        return producers;
    }

    /** One broker uploads, and another deletes the objects for each of the reasons that there are. */
    private void delete(int uploader, int deleter) throws Exception {
        List<TieredTopic> all = new ArrayList<>();
        Map<TopicPartition, List<Integer>> swapped = new HashMap<>();
        for (String reason : List.of("cut", "expired", "oversized", "disabled", "deleted")) {
            TieredTopic topic = new TieredTopic(this, reason + "-" + ++topics, TieredTopic.KEEP_NOTHING, List.of(List.of(uploader, deleter)));
            topic.write();
            all.add(topic);
            swapped.put(topic.partition(0), List.of(deleter, uploader));
        }
        for (TieredTopic topic : all) topic.awaitUpload();
        assign(swapped);
        for (TieredTopic topic : all) topic.verify();
        TieredTopic cut = all.get(0);
        cut.start = cut.partitions.get(0).get(100).offset();
        admin.deleteRecords(Map.of(cut.partition(0), RecordsToDelete.beforeOffset(cut.start))).all().get();
        alter(all.get(1).name, Map.of("retention.ms", "1"));
        alter(all.get(2).name, Map.of("retention.bytes", "0"));
        alter(all.get(3).name, Map.of("remote.storage.enable", "false", "remote.log.delete.on.disable", "true"));
        admin.deleteTopics(List.of(all.get(4).name)).all().get();
        for (TieredTopic topic : all.subList(1, 5)) until("the deletion of the objects of " + topic.name, () -> objects(topic.name).isEmpty());
        until("the deletion of the first objects of " + cut.name, () -> objects(cut.name).stream().noneMatch(name -> name.startsWith("0".repeat(20))));
        cut.verify();
    }

    /** The last parts of the keys of a topic's objects. */
    List<String> objects(String topic) throws IOException {
        try (Stream<Path> files = Files.walk(bucket)) {
            return files.filter(file -> file.toString().contains("/" + topic + "-") && Files.isRegularFile(file)).map(file -> file.getFileName().toString()).toList();
        } catch (UncheckedIOException deletedMeanwhile) {
            return objects(topic);
        }
    }

    static Map<String, String> tiered(Map<String, String> more) {
        Map<String, String> config = new HashMap<>(Map.of("remote.storage.enable", "true", "internal.segment.bytes", "12000", "index.interval.bytes", "2000"));
        config.putAll(more);
        return config;
    }

    void create(String topic, List<List<Integer>> replicas, Map<String, String> config) throws Exception {
        Map<Integer, List<Integer>> assignment = new HashMap<>();
        for (List<Integer> each : replicas) assignment.put(assignment.size(), each);
        admin.createTopics(List.of(new NewTopic(topic, assignment).configs(config))).all().get();
    }

    void alter(String topic, Map<String, String> config) throws Exception {
        List<AlterConfigOp> changes = new ArrayList<>();
        config.forEach((key, value) -> changes.add(new AlterConfigOp(new ConfigEntry(key, value), value.isEmpty() ? AlterConfigOp.OpType.DELETE : AlterConfigOp.OpType.SET)));
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, topic), changes)).all().get();
    }

    /** Returns when the partitions have these replicas, all in sync, and the first one leads. */
    private void assign(Map<TopicPartition, List<Integer>> replicas) throws Exception {
        Map<TopicPartition, Optional<NewPartitionReassignment>> moves = new HashMap<>();
        replicas.forEach((partition, nodes) -> moves.put(partition, Optional.of(new NewPartitionReassignment(nodes))));
        admin.alterPartitionReassignments(moves).all().get();
        until("the replicas " + replicas, () -> {
            admin.electLeaders(ElectionType.PREFERRED, replicas.keySet()).partitions().get();
            Map<String, TopicDescription> described = admin.describeTopics(replicas.keySet().stream().map(TopicPartition::topic).distinct().toList()).allTopicNames().get();
            return replicas.entrySet().stream().allMatch(wanted -> {
                TopicPartitionInfo info = described.get(wanted.getKey().topic()).partitions().get(wanted.getKey().partition());
                return info.replicas().stream().map(Node::id).toList().equals(wanted.getValue())
                    && info.isr().size() == info.replicas().size() && info.replicas().get(0).equals(info.leader());
            });
        });
    }

    /** Asks again after an error, because Kafka's new leader fails while it reads the list of remote segments. */
    long offset(TopicPartition partition, OffsetSpec spec) throws Exception {
        long[] offset = new long[1];
        until("an offset of " + partition, () -> {
            offset[0] = admin.listOffsets(Map.of(partition, spec)).partitionResult(partition).get().offset();
            return true;
        });
        return offset[0];
    }

    static void until(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.currentTimeMillis() + TIMEOUT_MS;
        while (true) {
            ExecutionException refusal = null;
            try {
                if (condition.call()) return;
            } catch (ExecutionException error) {
                refusal = error;
                System.err.println("while waiting for " + what + ": " + error.getMessage());
            }
            if (System.currentTimeMillis() > deadline) throw new AssertionError("waited in vain for " + what, refusal);
            Thread.sleep(250);
        }
    }

    static void expect(String what, Object expected, Object found) {
        if (!Objects.equals(expected, found)) throw new AssertionError(what + ": expected " + expected + ", found " + found);
    }
}
