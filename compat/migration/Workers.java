import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The share group `workers` during a migration, with the jars of the Kafka under test. It has one member for each topic, which
 * knows the state of each record and checks every delivery against it. The members stay in the group, but fetch only on command.
 *
 * <p>Arguments: servers, topics of one partition. The input `step` accepts, releases and rejects some records, and `end` accepts
 * the rest. The answer is a line with `TOPIC:FIRST_UNFINISHED_OFFSET:UNFINISHED_RECORDS` for each topic.
 */
public class Workers {
    static final int RECORDS = 200;
    /** No divisor of the records per poll, so that deliveries end inside batches. */
    static final int RECORDS_PER_BATCH = 7;
    static final int RECORDS_PER_POLL = 16;
    static final long TIMEOUT_MS = 120_000;

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        var topics = List.of(arguments).subList(1, arguments.length);
        fill(arguments[0], topics);
        var workers = new ArrayList<Worker>();
        for (var topic : topics) workers.add(new Worker(arguments[0], topic));
        var input = new BufferedReader(new InputStreamReader(System.in));
        while ("step".equals(input.readLine())) {
            workers.forEach(Worker::step);
            report(workers);
        }
        workers.forEach(Worker::finish);
        report(workers);
        Runtime.getRuntime().halt(0);
    }

    static void fill(String servers, List<String> topics) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "linger.ms", 1000);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int offset = 0; offset < RECORDS; offset++) {
                for (var topic : topics) producer.send(new ProducerRecord<>(topic, String.valueOf(offset)));
                if ((offset + 1) % RECORDS_PER_BATCH == 0) producer.flush();
            }
        }
    }

    static void report(List<Worker> workers) {
        System.out.println(workers.stream().map(Worker::state).collect(Collectors.joining(" ")));
    }

    static final class Worker {
        final String topic;
        final KafkaShareConsumer<String, String> consumer;
        final int[] deliveries = new int[RECORDS];
        final BitSet finished = new BitSet();
        int firstUndelivered;

        Worker(String servers, String topic) {
            this.topic = topic;
            Map<String, Object> config = Map.of(
                    "bootstrap.servers", servers, "group.id", "workers", "max.poll.records", RECORDS_PER_POLL,
                    "share.acquire.mode", "record_limit", "share.acknowledgement.mode", "explicit", "max.poll.interval.ms", 3_600_000);
            consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(topic));
        }

        /** Polls until every released record and a new one have arrived. */
        void step() {
            var awaited = new BitSet();
            awaited.set(0, firstUndelivered + 1);
            awaited.andNot(finished);
            receive(awaited, false);
        }

        void finish() {
            var awaited = new BitSet();
            awaited.set(0, RECORDS);
            awaited.andNot(finished);
            receive(awaited, true);
            consumer.poll(Duration.ofSeconds(2)).forEach(this::check);
            consumer.close();
        }

        void receive(BitSet awaited, boolean acceptsAll) {
            long deadline = System.currentTimeMillis() + TIMEOUT_MS;
            while (!awaited.isEmpty()) {
                if (System.currentTimeMillis() > deadline) throw new IllegalStateException(topic + " does not deliver " + awaited);
                for (var record : consumer.poll(Duration.ofSeconds(30))) {
                    check(record);
                    int offset = (int) record.offset();
                    var type = acceptsAll ? AcknowledgeType.ACCEPT : outcome(offset);
                    System.err.println(topic + " offset " + offset + " delivery " + deliveries[offset] + ": " + type);
                    consumer.acknowledge(record, type);
                    finished.set(offset, type != AcknowledgeType.RELEASE);
                    awaited.clear(offset);
                }
                for (var error : consumer.commitSync().values()) {
                    if (error.isPresent()) throw error.get();
                }
            }
        }

        void check(ConsumerRecord<String, String> record) {
            int offset = (int) record.offset();
            if (!record.value().equals(String.valueOf(offset))) throw new IllegalStateException("wrong value: " + record);
            if (finished.get(offset)) throw new IllegalStateException("a finished record is delivered again: " + record);
            deliveries[offset]++;
            if (record.deliveryCount().orElseThrow() != deliveries[offset]) {
                throw new IllegalStateException("expected the delivery count " + deliveries[offset] + ": " + record);
            }
            firstUndelivered = Math.max(firstUndelivered, offset + 1);
        }

        /** Released records lie between finished ones, and outlast up to three steps. */
        AcknowledgeType outcome(int offset) {
            return switch (offset % 5) {
                case 1 -> deliveries[offset] < 4 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
                case 2 -> AcknowledgeType.REJECT;
                case 3 -> deliveries[offset] < 2 ? AcknowledgeType.RELEASE : AcknowledgeType.REJECT;
                default -> AcknowledgeType.ACCEPT;
            };
        }

        String state() {
            return topic + ":" + finished.nextClearBit(0) + ":" + (RECORDS - finished.cardinality());
        }
    }
}
