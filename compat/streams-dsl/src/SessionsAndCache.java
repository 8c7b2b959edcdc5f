import java.nio.file.Files;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.*;

/**
 * Counts sessions with a suppression in a real Kafka Streams, with and without its cache, which the test driver flushes
 * after each record. The argument is the address of a broker. tests/dsl/sessions.rs has the same inputs and digests.
 */
public class SessionsAndCache {
    static final int RECORDS = 2000;
    /** Ten minutes ago, so that no record lies in the future or is old enough to be deleted. */
    static final long START = System.currentTimeMillis() - 600_000;

    public static void main(String[] arguments) throws Exception {
        for (int delayMax : new int[] {0, 40, 200}) {
            String topic = "sessions-" + UUID.randomUUID();
            write(arguments[0], topic, delayMax);
            Set<String> uncached = null;
            for (String[] settings : new String[][] {{"0", "100"}, {"10485760", "5000"}, {"10485760", "20"}}) {
                Set<String> results = run(arguments[0], topic, settings[0], settings[1]);
                uncached = uncached == null ? results : uncached;
                Set<String> others = new TreeSet<>(results);
                others.removeAll(uncached);
                long counted = results.stream().mapToLong(line -> Long.parseLong(line.split(" ")[3])).sum();
                System.out.printf("delay %d, cache %s, commit %s: %d results of %d records, digest %d, %d not without a cache%n",
                    delayMax, settings[0], settings[1], results.size(), counted, String.join("\n", results).hashCode(), others.size());
            }
        }
    }

    /** Times are even and the gap is odd, so that no record is exactly at the close of a session. */
    static void write(String servers, String topic, int delayMax) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", servers);
        try (Admin admin = Admin.create(config)) {
            NewTopic created = new NewTopic(topic, 1, (short) 1);
            admin.createTopics(List.of(created)).all().get();
        }
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            long seed = 1;
            for (int number = 0; number < RECORDS; number++) {
                seed = seed * 48271 % 2147483647;
                long time = START + 2 * (5L * number + 100 - seed / 10 % (delayMax / 2 + 1));
                producer.send(new ProducerRecord<>(topic, 0, time, "k" + seed % 10, "v"));
            }
            // The first closes all sessions, and the second closes the first.
            producer.send(new ProducerRecord<>(topic, 0, START + 100_000, "end", "v"));
            producer.send(new ProducerRecord<>(topic, 0, START + 200_000, "last", "v"));
        }
    }

    static Set<String> run(String servers, String topic, String cacheBytes, String commitMs) throws Exception {
        Queue<String> results = new ConcurrentLinkedQueue<>();
        CountDownLatch ended = new CountDownLatch(1);
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String()))
            .groupByKey()
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofMillis(51), Duration.ofMillis(40)))
            .count()
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
            .toStream()
            .foreach((session, count) -> {
                if (session.key().equals("end")) {
                    ended.countDown();
                } else {
                    results.add(session.key() + " " + (session.window().start() - START) + " " + (session.window().end() - START) + " " + count);
                }
            });
        Properties config = new Properties();
        config.put("application.id", "sessions-" + UUID.randomUUID());
        config.put("bootstrap.servers", servers);
        config.put("state.dir", Files.createTempDirectory("sessions").toString());
        config.put("statestore.cache.max.bytes", cacheBytes);
        config.put("commit.interval.ms", commitMs);
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.start();
        boolean hasEnded = ended.await(2, TimeUnit.MINUTES);
        streams.close();
        streams.cleanUp();
        if (!hasEnded) {
            throw new IllegalStateException("the last session has not closed");
        }
        return new TreeSet<>(results);
    }
}
