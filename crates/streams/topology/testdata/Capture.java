// Writes descriptions.txt and stores.txt: what Kafka Streams 4.3.1 does with random graphs and random store calls.
// Run it in this directory, with kafka-streams, its test-utils and their dependencies: java -cp 'JARS/*' Capture.java

import java.io.PrintWriter;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorSupplier;
import org.apache.kafka.streams.state.*;

public class Capture {
    static final Random RANDOM = new Random(1);
    static final Serde<String> TEXT = Serdes.String();
    static final ProcessorSupplier<String, String, String, String> NOTHING = () -> new Processor<>() {
        public void process(org.apache.kafka.streams.processor.api.Record<String, String> record) {}
    };

    public static void main(String[] arguments) throws Exception {
        try (PrintWriter out = new PrintWriter("descriptions.txt")) {
            for (int size = 3; size < 40; size += 3) graph(out, size);
        }
        try (PrintWriter out = new PrintWriter("stores.txt")) {
            stores(out);
        }
    }

    static String[] some(List<String> names, int most) {
        Set<String> chosen = new LinkedHashSet<>();
        for (int left = 1 + RANDOM.nextInt(most); left > 0; left--) {
            chosen.add(names.get(RANDOM.nextInt(1 + RANDOM.nextInt(names.size()))));
        }
        return chosen.toArray(new String[0]);
    }

    static void graph(PrintWriter out, int size) {
        Topology topology = new Topology();
        List<String> parents = new ArrayList<>(), processors = new ArrayList<>();
        for (int index = 0; index < size; index++) {
            String name = Integer.toString(RANDOM.nextInt(1000), 36) + index;
            int choice = RANDOM.nextInt(10);
            if (parents.isEmpty() || choice < 2) {
                String[] topics = new String[1 + RANDOM.nextInt(1 + RANDOM.nextInt(15))];
                Arrays.setAll(topics, topic -> name + "t" + topic);
                topology.addSource(name, topics);
                out.println("source " + name + " " + String.join(" ", topics));
                parents.add(name);
            } else if (choice < 8) {
                String[] from = some(parents, 3);
                topology.addProcessor(name, NOTHING, from);
                out.println("processor " + name + " " + String.join(" ", from));
                parents.add(name);
                processors.add(name);
            } else {
                String[] from = some(parents, 6);
                topology.addSink(name, "out", from);
                out.println("sink " + name + " " + String.join(" ", from));
            }
        }
        for (int index = 0; index < size / 5 && !processors.isEmpty(); index++) {
            String name = "store" + RANDOM.nextInt(100) + "-" + index;
            String[] users = some(processors, 2);
            topology.addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore(name), TEXT, TEXT), users);
            out.println("store " + name + " " + String.join(" ", users));
        }
        out.print("----\n" + topology.describe() + "====\n");
    }

    static void stores(PrintWriter out) {
        Duration retention = Duration.ofMillis(30);
        Topology topology = new Topology().addSource("in", TEXT.deserializer(), TEXT.deserializer(), "in")
            .addProcessor("p", NOTHING, "in")
            .addStateStore(Stores.versionedKeyValueStoreBuilder(
                Stores.persistentVersionedKeyValueStore("v", retention), TEXT, TEXT), "p")
            .addStateStore(Stores.windowStoreBuilder(
                Stores.persistentWindowStore("w", retention, Duration.ofMillis(5), false), TEXT, TEXT), "p")
            .addStateStore(Stores.sessionStoreBuilder(Stores.persistentSessionStore("s", retention), TEXT, TEXT), "p");
        Properties properties = new Properties();
        properties.put("application.id", "capture");
        properties.put("state.dir", System.getProperty("java.io.tmpdir") + "/capture-" + UUID.randomUUID());
        try (TopologyTestDriver driver = new TopologyTestDriver(topology, properties)) {
            for (int step = 0; step < 250; step++) {
                String key = RANDOM.nextBoolean() ? "a" : "b", value = RANDOM.nextInt(4) == 0 ? null : "v" + step;
                long time = step / 2 + RANDOM.nextInt(40), asked = step / 2 + RANDOM.nextInt(45), length = RANDOM.nextInt(3);
                out.print(key + " " + value + " " + (time + 3) + " " + asked + " " + length + " =>");
                versions(out, driver.getVersionedKeyValueStore("v"), key, value, time + 3, asked);
                windows(out, driver.getWindowStore("w"), key, value, time + 3, asked);
                sessions(out, driver.getSessionStore("s"), key, value, time + 3, asked, length);
                out.println();
            }
        }
    }

    static void versions(PrintWriter out, VersionedKeyValueStore<String, String> store, String key, String value, long time, long asked) {
        long put = store.put(key, value, time);
        out.print(put == -1 ? " latest" : put == Long.MIN_VALUE ? " refused" : " until-" + put);
        for (VersionedRecord<String> found : Arrays.asList(store.get(key), store.get(key, asked))) {
            out.print(found == null ? " null" : " " + found.value() + "@" + found.timestamp());
        }
    }

    static void windows(PrintWriter out, WindowStore<String, String> store, String key, String value, long time, long asked) {
        store.put(key, value, time);
        out.print(" | " + store.fetch(key, asked));
        try (WindowStoreIterator<String> rows = store.fetch(key, asked, asked + 6)) {
            rows.forEachRemaining(row -> out.print(" " + row.value + "@" + row.key));
        }
    }

    static void sessions(PrintWriter out, SessionStore<String, String> store, String key, String value, long time, long asked, long length) {
        store.put(new Windowed<>(key, new SessionWindow(time - length, time)), value);
        out.print(" |");
        try (KeyValueIterator<Windowed<String>, String> rows = store.findSessions(key, asked, asked + 3)) {
            rows.forEachRemaining(row -> out.print(" " + row.value + "@" + row.key.window().start() + "-" + row.key.window().end()));
        }
    }
}
