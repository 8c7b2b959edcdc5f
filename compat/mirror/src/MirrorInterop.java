import java.io.File;
import java.io.FileWriter;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.connect.mirror.*;

/**
 * Java's MirrorMaker and ours take turns at copying one topic, and ours is killed once. No record may be lost, and with exactly once
 * none may be doubled. Java's client reads our heartbeats and checkpoints.
 * Arguments: two new clusters, a folder, `enabled` or `disabled` for exactly once, and the command of our MirrorMaker.
 */
public class MirrorInterop {
    private static final int PARTITIONS = 3, DELETED = 50;
    private static final Duration POLL = Duration.ofMillis(100);
    private static final Map<String, String> FILE = new HashMap<>();
    private static Map<String, Object> a, b;
    private static Producer<String, String> producer;
    private static Consumer<String, String> copies;
    private static Process ours;
    /** Each partition has the numbers below this one. */
    private static int produced;
    private static final int[] NEXT = {DELETED, DELETED, DELETED};
    private static final Map<Integer, Long> OFFSET_OF_COPY = new HashMap<>();
    private static int doubled;

    private static void check(String what, boolean holds) {
        if (!holds) throw new AssertionError(what);
        System.out.println("ok\t" + what);
    }

    private static void await(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.currentTimeMillis() + 180_000;
        while (!condition.call()) {
            if (System.currentTimeMillis() > deadline) throw new AssertionError(what);
            Thread.sleep(100);
        }
        System.out.println("ok\t" + what);
    }

    private static void produce(int count) {
        for (int end = produced + count; produced < end; produced++) {
            for (int p = 0; p < PARTITIONS; p++) {
                var record = new ProducerRecord<>("orders", p, 1700000000000L + produced, "" + produced, produced % 7 == 0 ? null : "v" + produced);
                record.headers().add("h", new byte[] {(byte) produced}).add("h", null);
                producer.send(record);
            }
        }
        producer.flush();
    }

    /** Reads the new copies. Returns how far all partitions have come. */
    private static int read() {
        for (var copy : copies.poll(POLL)) {
            int n = Integer.parseInt(copy.key()), p = copy.partition();
            var headers = copy.headers().toArray();
            boolean isIntact = Objects.equals(copy.value(), n % 7 == 0 ? null : "v" + n) && copy.timestamp() == 1700000000000L + n
                && headers.length == 2 && headers[0].value()[0] == (byte) n && headers[1].value() == null;
            if (!isIntact || n > NEXT[p]) throw new AssertionError("expected record " + NEXT[p] + ", got " + copy);
            if (n < NEXT[p]) doubled++;
            else NEXT[p]++;
            if (p == 0) OFFSET_OF_COPY.put(n, copy.offset());
        }
        return Arrays.stream(NEXT).min().getAsInt();
    }

    private static void copy(String who) throws Exception {
        produce(1000);
        await(who + " copies up to record " + produced, () -> read() == produced);
    }

    private static void javaCopies() throws Exception {
        var java = new MirrorMaker(FILE);
        java.start();
        copy("Java");
        java.stop();
    }

    private static void configure(String exactlyOnce) {
        FILE.putAll(Map.of("clusters", "a, b", "a->b.enabled", "true", "b->a.enabled", "true", "tasks.max", "2", "offset.lag.max", "0",
            "sync.group.offsets.enabled", "true", "b.exactly.once.source.support", exactlyOnce, "a.consumer.isolation.level", "read_committed",
            "offset.storage.partitions", "1", "status.storage.partitions", "1"));
        for (String kind : List.of("", "checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic.", "offset.storage.", "status.storage.", "config.storage.")) {
            FILE.put(kind + "replication.factor", "1");
        }
        for (String job : List.of("refresh.topics", "refresh.groups", "emit.checkpoints", "sync.group.offsets")) FILE.put(job + ".interval.seconds", "2");
        Map.of("a", a, "b", b).forEach((alias, cluster) -> FILE.putAll(Map.of(alias + ".bootstrap.servers", (String) cluster.get("bootstrap.servers"),
            alias + ".scheduled.rebalance.max.delay.ms", "0", alias + ".offset.flush.interval.ms", "2000")));
    }

    private static void checkWithJavasClient(Admin onA, Admin onB) throws Exception {
        int position = produced - 10;
        var copy = new TopicPartition("a.orders", 0);
        var expected = new OffsetAndMetadata(OFFSET_OF_COPY.get(position), "note");
        onA.alterConsumerGroupOffsets("billing", Map.of(new TopicPartition("orders", 0), new OffsetAndMetadata(position, "note"))).all().get();
        await("RemoteClusterUtils translates offset " + position + " to " + expected.offset() + " by our checkpoints",
            () -> expected.equals(RemoteClusterUtils.translateOffsets(b, "a", "billing", Duration.ofSeconds(30)).get(copy)));
        await("the group has that offset on the target",
            () -> expected.equals(onB.listConsumerGroupOffsets("billing").partitionsToOffsetAndMetadata().get().get(copy)));
        await("RemoteClusterUtils finds one hop from a", () -> RemoteClusterUtils.replicationHops(b, "a") == 1);
        try (var consumer = new KafkaConsumer<>(b, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(new TopicPartition("a.heartbeats", 0)));
            consumer.seekToEnd(consumer.assignment());
            await("Java reads a copy of our heartbeat", () -> {
                for (var record : consumer.poll(POLL)) return Heartbeat.deserializeRecord(record).sourceClusterAlias().equals("b");
                return false;
            });
        }
        onB.createTopics(List.of(new NewTopic("returns", 2, (short) 1))).all().get();
        await("a new topic of b appears on a", () -> onA.listTopics().names().get().contains("b.returns"));
        check("no copy has gone back", onA.listTopics().names().get().stream().noneMatch(name -> name.startsWith("b.a.")));
    }

    private static void run(String[] args, Admin onA, Admin onB) throws Exception {
        var file = new File(args[2], "mm2.properties");
        try (var writer = new FileWriter(file)) {
            for (var setting : FILE.entrySet()) writer.write(setting.getKey() + " = " + setting.getValue() + "\n");
        }
        var command = new ArrayList<>(Arrays.asList(args).subList(4, args.length));
        command.add(file.getPath());
        var start = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(new File(args[2], "mirror.log")));

        onA.createTopics(List.of(new NewTopic("orders", PARTITIONS, (short) 1).configs(Map.of("retention.ms", "-1")))).all().get();
        produce(DELETED);
        for (int p = 0; p < PARTITIONS; p++) onA.deleteRecords(Map.of(new TopicPartition("orders", p), RecordsToDelete.beforeOffset(DELETED))).all().get();
        copies.assign(List.of(new TopicPartition("a.orders", 0), new TopicPartition("a.orders", 1), new TopicPartition("a.orders", 2)));
        javaCopies();
        ours = start.start();
        copy("Barnabas");
        check("it went on from Java's offsets", doubled == 0);
        checkWithJavasClient(onA, onB);

        produce(20_000);
        int before = produced - 20_000;
        while (read() == before) produce(100);
        ours.destroyForcibly().waitFor();
        produce(1000);
        ours = start.start();
        copy("after a kill, Barnabas");
        check(doubled + " records are doubled", doubled == 0 || !args[3].equals("enabled"));
        doubled = 0;
        ours.destroy();
        check("Barnabas stops at SIGTERM", ours.waitFor() == 0);
        javaCopies();
        check("Java went on from our offsets", doubled == 0);
    }

    public static void main(String[] args) {
        a = Map.of("bootstrap.servers", args[0]);
        b = Map.of("bootstrap.servers", args[1]);
        configure(args[3]);
        int code = 0;
        try (var onA = Admin.create(a); var onB = Admin.create(b)) {
            producer = new KafkaProducer<>(a, new StringSerializer(), new StringSerializer());
            copies = new KafkaConsumer<>(Map.of("bootstrap.servers", args[1], "isolation.level", "read_committed", "auto.offset.reset", "earliest",
                "allow.auto.create.topics", "false", "max.poll.records", "100000"), new StringDeserializer(), new StringDeserializer());
            run(args, onA, onB);
        } catch (Exception | AssertionError e) {
            System.out.println("fail\t" + e);
            code = 1;
        }
        if (ours != null) ours.destroyForcibly();
        Runtime.getRuntime().halt(code);
    }
}
