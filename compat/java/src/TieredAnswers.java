import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.utils.Exit;

/** Prints what one broker and Kafka's tools answer about tiered topics. Two runs print the same lines. */
class TieredAnswers {
    private static final long FIRST_MS = 1_700_000_000_000L;
    private static final List<List<Integer>> ONE_REPLICA = List.of(List.of(1));

    private final Tiering cluster;

    TieredAnswers(Tiering cluster) {
        this.cluster = cluster;
    }

    void print() throws Exception {
        Exit.setExitProcedure((code, message) -> { });
        lifeOfATopic();
        configErrors();
    }

    private void lifeOfATopic() throws Exception {
        cluster.create("local", ONE_REPLICA, Map.of("retention.ms", "-1"));
        write("local", 0, 3);
        offsets("not tiered", "local");

        TopicPartition partition = new TopicPartition("life", 0);
        cluster.create("life", ONE_REPLICA, Tiering.tiered(Map.of("retention.ms", "-1")));
        // Kafka answers -6 differently until its task for the partition has run once.
        Thread.sleep(3000);
        offsets("empty", "life");
        write("life", 0, 5);
        offsets("nothing uploaded", "life");

        // Ten records fill a segment.
        write("life", 5, 45);
        Tiering.until("the uploads", () -> cluster.offset(partition, OffsetSpec.latestTiered()) == 39);
        offsets("uploaded and still local", "life");

        cluster.alter("life", Map.of("local.retention.bytes", "12000"));
        Tiering.until("local retention", () -> cluster.offset(partition, OffsetSpec.earliestLocal()) == 30);
        offsets("partly remote", "life");
        for (String time : List.of("earliest", "earliest-local", "latest-tiered", "earliest-pending-upload", "max-timestamp")) {
            tool("GetOffsetShell", "--topic", "life", "--time", time);
        }
        tool("LogDirsCommand", "--describe", "--topic-list", "life");

        Path file = Files.writeString(cluster.bucket.resolveSibling("cut.json"), "{\"version\":1,\"partitions\":[{\"topic\":\"life\",\"partition\":0,\"offset\":15}]}");
        tool("DeleteRecordsCommand", "--offset-json-file", file.toString());
        Tiering.until("the deletion of one segment", () -> cluster.objects("life").size() == 9);
        offsets("cut inside a remote segment", "life");

        cluster.alter("life", Map.of("local.retention.ms", "1"));
        Tiering.until("an empty local log", () -> cluster.offset(partition, OffsetSpec.earliestLocal()) == 45);
        offsets("all remote", "life");

        cluster.alter("life", Map.of("local.retention.ms", "", "local.retention.bytes", "", "remote.log.copy.disable", "true"));
        Thread.sleep(2000);
        write("life", 45, 70);
        Thread.sleep(2000);
        offsets("copies disabled", "life");

        cluster.alter("life", Map.of("remote.storage.enable", "false", "remote.log.delete.on.disable", "true"));
        Tiering.until("the deletion of all objects", () -> cluster.objects("life").isEmpty());
        Tiering.until("a later log start", () -> cluster.offset(partition, OffsetSpec.earliest()) > 15);
        offsets("tiering disabled", "life");
    }

    /** Each record is a batch. Record 22 has the largest timestamp, so that it is remote while later ones are local. */
    private void write(String topic, int from, int to) throws Exception {
        for (int i = from; i < to; i++) {
            long timestamp = FIRST_MS + (i == 22 ? 1000 : i);
            cluster.idempotent.send(new ProducerRecord<>(topic, 0, timestamp, null, "x".repeat(1100))).get();
        }
    }

    private void offsets(String state, String topic) throws Exception {
        TopicPartition partition = new TopicPartition(topic, 0);
        Map<String, OffsetSpec> specs = new LinkedHashMap<>();
        specs.put("-1", OffsetSpec.latest());
        specs.put("-2", OffsetSpec.earliest());
        specs.put("-3", OffsetSpec.maxTimestamp());
        specs.put("-4", OffsetSpec.earliestLocal());
        specs.put("-5", OffsetSpec.latestTiered());
        specs.put("-6", OffsetSpec.earliestPendingUpload());
        for (int ms : List.of(0, 12, 17, 35, 1000, 1001)) specs.put("time " + ms, OffsetSpec.forTimestamp(FIRST_MS + ms));
        for (Map.Entry<String, OffsetSpec> spec : specs.entrySet()) {
            show(state + ", " + spec.getKey(), () -> cluster.admin.listOffsets(Map.of(partition, spec.getValue())).partitionResult(partition).get());
        }
        for (long offset : List.of(0L, 14L, 15L, 29L, 1000L)) show(state + ", fetch " + offset, () -> firstOffset(partition, offset));
    }

    private Object firstOffset(TopicPartition partition, long offset) {
        Consumer<String, String> consumer = cluster.uncommitted;
        consumer.assign(List.of(partition));
        consumer.seek(partition, offset);
        try {
            boolean isEnd = consumer.endOffsets(List.of(partition)).get(partition) == offset;
            return isEnd ? "the end" : consumer.poll(Duration.ofMillis(Tiering.TIMEOUT_MS)).iterator().next().offset();
        } catch (OffsetOutOfRangeException error) {
            return "out of range";
        } finally {
            consumer.unsubscribe();
        }
    }

    private void configErrors() throws Exception {
        List<String> cases = List.of("cleanup.policy=compact", "cleanup.policy=compact,delete", "local.retention.ms=2000 retention.ms=1000",
            "local.retention.ms=-1 retention.ms=1000", "local.retention.bytes=2000 retention.bytes=1000", "local.retention.bytes=-1 retention.bytes=1000",
            "local.retention.ms=-3", "local.retention.ms=-1 retention.ms=-1", "remote.log.copy.disable=true local.retention.ms=1000",
            "remote.log.copy.disable=true local.retention.bytes=1000", "remote.log.copy.disable=true local.retention.ms=1000 retention.ms=1000",
            "remote.storage.enable=false", "remote.storage.enable=false remote.log.delete.on.disable=true");
        for (String line : cases) {
            Map<String, String> config = new HashMap<>();
            for (String pair : line.split(" ")) config.put(pair.split("=")[0], pair.split("=")[1]);
            String topic = "config-" + cases.indexOf(line);
            show("create with " + line, () -> {
                cluster.create(topic + "-new", ONE_REPLICA, Tiering.tiered(config));
                return "accepted";
            });
            cluster.create(topic, ONE_REPLICA, Tiering.tiered(Map.of()));
            Tiering.until("the topic " + topic, () -> cluster.offset(new TopicPartition(topic, 0), OffsetSpec.latest()) == 0);
            show("alter to " + line, () -> {
                cluster.alter(topic, config);
                return "accepted";
            });
        }
    }

    private static void show(String question, Callable<Object> answer) throws Exception {
        try {
            System.out.println(question + ": " + answer.call().toString().replace("ListOffsetsResultInfo", ""));
        } catch (ExecutionException refusal) {
            // The words of an error may differ.
            System.out.println(question + ": " + refusal.getCause().getClass().getSimpleName());
            System.err.println(question + ": " + refusal.getCause().getMessage());
        }
    }

    private void tool(String name, String... arguments) throws Exception {
        List<String> line = new ArrayList<>(List.of("--bootstrap-server", cluster.servers));
        line.addAll(List.of(arguments));
        PrintStream output = System.out;
        ByteArrayOutputStream caught = new ByteArrayOutputStream();
        System.setOut(new PrintStream(caught, true));
        try {
            Class.forName("org.apache.kafka.tools." + name).getMethod("main", String[].class).invoke(null, (Object) line.toArray(String[]::new));
        } finally {
            System.setOut(output);
        }
        String text = name + " " + String.join(" ", arguments) + ": " + caught.toString().trim().replace('\n', ' ');
        output.println(text.replace(cluster.bucket.getParent().toString(), ""));
    }
}
