import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * Clients that keep running during a migration, with the jars of the Kafka under test. An idempotent producer writes numbers to
 * `originals`. A group member copies them to `copies` in transactions that include its offsets, and aborts every fourth.
 * No client is ever replaced, so a lost producer id, sequence or epoch ends the program.
 *
 * <p>Arguments: servers, group protocol. Each line of input gets one line of output: `step` waits for more commits, and `end`
 * checks that both topics have every number once and in order.
 */
public class Copier {
    static final int PARTITIONS = 3;
    static final int TIMEOUT_MS = 180_000;
    static final int RECORDS_PER_STEP = 60;
    static final String POSITION_RACE = "Cannot set a new position without a valid current position";

    static final AtomicLong copied = new AtomicLong();
    static volatile boolean isWriting = true;
    static volatile long written;
    static String servers;

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        servers = arguments[0];
        var writer = new Thread(Copier::write);
        writer.start();
        new Thread(() -> copy(arguments[1])).start();
        var input = new BufferedReader(new InputStreamReader(System.in));
        while ("step".equals(input.readLine())) {
            awaitCopies(written + RECORDS_PER_STEP);
            System.out.println(copied.get());
        }
        isWriting = false;
        writer.join();
        awaitCopies(written);
        check("originals");
        check("copies");
        System.out.println(written);
        Runtime.getRuntime().halt(0);
    }

    static void write() {
        try (var producer = producer(Map.of("enable.idempotence", true))) {
            for (; isWriting; written++) {
                var record = new ProducerRecord<Long, Long>("originals", (int) (written % PARTITIONS), null, written);
                producer.send(record, (metadata, error) -> {
                    if (error != null) fail(error);
                });
                sleep(25);
            }
        }
    }

    static void copy(String protocol) {
        var producer = producer(Map.of("transactional.id", "copier", "transaction.timeout.ms", TIMEOUT_MS));
        producer.initTransactions();
        var consumer = consumer(Map.of("group.id", "copier", "group.protocol", protocol));
        consumer.subscribe(List.of("originals"));
        for (int transaction = 1; ; transaction++) {
            var records = poll(consumer);
            if (records.isEmpty()) continue;
            producer.beginTransaction();
            if (send(producer, consumer, records) && transaction % 4 != 0) {
                producer.commitTransaction();
                copied.addAndGet(records.count());
            } else {
                producer.abortTransaction();
                for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
            }
        }
    }

    static ConsumerRecords<Long, Long> poll(KafkaConsumer<Long, Long> consumer) {
        try {
            return consumer.poll(Duration.ofSeconds(1));
        } catch (IllegalStateException error) {
            // A race in the client, described in compat/README.md. Without the seeks, another poll could skip records.
            if (!POSITION_RACE.equals(error.getMessage())) throw error;
            error.printStackTrace();
            consumer.committed(consumer.assignment())
                    .forEach((partition, committed) -> consumer.seek(partition, committed == null ? 0 : committed.offset()));
            return ConsumerRecords.empty();
        }
    }

    /** Returns false if the group has refused the offsets because of a rebalance. */
    static boolean send(KafkaProducer<Long, Long> producer, KafkaConsumer<Long, Long> consumer, ConsumerRecords<Long, Long> records) {
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        for (var record : records) {
            producer.send(new ProducerRecord<>("copies", record.partition(), null, record.value()));
            offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
        }
        try {
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
        } catch (CommitFailedException rebalance) {
            rebalance.printStackTrace();
            return false;
        }
        producer.flush();
        // A transaction is then open at almost every moment at which a node can stop.
        sleep(300);
        return true;
    }

    static void awaitCopies(long count) {
        long deadline = System.currentTimeMillis() + TIMEOUT_MS;
        while (copied.get() < count) {
            if (System.currentTimeMillis() > deadline) throw new KafkaException("copied " + copied + " of " + count + " records");
            sleep(50);
        }
    }

    static void check(String topic) {
        var consumer = consumer(Map.of());
        var partitions = IntStream.range(0, PARTITIONS).mapToObj(index -> new TopicPartition(topic, index)).toList();
        consumer.assign(partitions);
        long[] next = IntStream.range(0, PARTITIONS).asLongStream().toArray();
        long count = 0;
        long deadline = System.currentTimeMillis() + TIMEOUT_MS;
        var ends = consumer.endOffsets(Set.copyOf(partitions));
        while (count < written || partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
            if (System.currentTimeMillis() > deadline) throw new KafkaException(topic + " has " + count + " of " + written + " records");
            for (var record : consumer.poll(Duration.ofMillis(200))) {
                if (record.value() != next[record.partition()]) throw new KafkaException("expected " + next[record.partition()] + ": " + record);
                next[record.partition()] += PARTITIONS;
                count++;
            }
        }
    }

    static KafkaProducer<Long, Long> producer(Map<String, Object> more) {
        var config = new HashMap<>(more);
        config.putAll(Map.of("bootstrap.servers", servers, "max.block.ms", TIMEOUT_MS, "delivery.timeout.ms", TIMEOUT_MS));
        return new KafkaProducer<>(config, new LongSerializer(), new LongSerializer());
    }

    static KafkaConsumer<Long, Long> consumer(Map<String, Object> more) {
        var config = new HashMap<>(more);
        config.putAll(Map.of(
                "bootstrap.servers", servers, "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed"));
        return new KafkaConsumer<>(config, new LongDeserializer(), new LongDeserializer());
    }

    static void sleep(long milliseconds) {
        try {
            Thread.sleep(milliseconds);
        } catch (InterruptedException error) {
            fail(error);
        }
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
