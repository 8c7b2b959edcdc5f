import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;

/** A tiered topic, and every record that was acknowledged in it. */
class TieredTopic {
    /** Local retention that leaves the active segment, so that a transaction's marker can be local and its records remote. */
    static final Map<String, String> KEEP_ACTIVE = Map.of("local.retention.bytes", "1");
    /** Local retention that leaves nothing. Each replica rolls by its own timer, so remote segments overlap. */
    static final Map<String, String> KEEP_NOTHING = Map.of("local.retention.ms", "1");

    record Entry(long offset, long timestamp, String value, boolean isAborted) { }

    private record Sent(int partition, String value, Future<RecordMetadata> result) { }

    final Tiering cluster;
    final String name;
    final List<List<Entry>> partitions = new ArrayList<>();
    final boolean keepsNothing;
    long start = 0;
    private int rounds = 0;

    TieredTopic(Tiering cluster, String name, Map<String, String> retention, List<List<Integer>> replicas) throws Exception {
        this.cluster = cluster;
        this.name = name;
        keepsNothing = retention == KEEP_NOTHING;
        replicas.forEach(each -> partitions.add(new ArrayList<>()));
        cluster.create(name, replicas, Tiering.tiered(retention));
    }

    TopicPartition partition(int index) {
        return new TopicPartition(name, index);
    }

    /** Writes a few segments: one transaction spans them all, short ones lie inside it, and half of both kinds abort. */
    void write() throws Exception {
        rounds++;
        List<Sent> spanning = new ArrayList<>();
        cluster.spanning.beginTransaction();
        for (int step = 0; step < 4; step++) {
            spanning.addAll(send(cluster.spanning, step));
            cluster.brief.beginTransaction();
            end(cluster.brief, send(cluster.brief, step), step % 2 == 1);
            remember(send(cluster.idempotent, step), false);
        }
        end(cluster.spanning, spanning, rounds % 2 == 1);
        partitions.forEach(entries -> entries.sort(Comparator.comparingLong(Entry::offset)));
    }

    void writeWithoutTransactions() throws Exception {
        for (int step = 0; step < 24; step++) remember(send(cluster.idempotent, step), false);
    }

    private List<Sent> send(Producer<String, String> producer, int step) {
        List<Sent> sent = new ArrayList<>();
        for (int i = 0; i < 10 * partitions.size(); i++) {
            int partition = i % partitions.size();
            String value = (rounds + "." + step + "." + i + " " + UUID.randomUUID()).repeat(1 + i % 13);
            sent.add(new Sent(partition, value, producer.send(new ProducerRecord<>(name, partition, null, value))));
        }
        producer.flush();
        return sent;
    }

    private void end(Producer<String, String> producer, List<Sent> sent, boolean abort) throws Exception {
        if (abort) producer.abortTransaction(); else producer.commitTransaction();
        remember(sent, abort);
    }

    private void remember(List<Sent> sent, boolean isAborted) throws Exception {
        for (Sent one : sent) {
            RecordMetadata result = one.result.get();
            partitions.get(one.partition).add(new Entry(result.offset(), result.timestamp(), one.value, isAborted));
        }
    }

    /** Waits until the leaders have deleted their local copy of at least a part of the last round. */
    void awaitUpload() throws Exception {
        for (int index = 0; index < partitions.size(); index++) {
            TopicPartition partition = partition(index);
            List<Entry> entries = partitions.get(index);
            long needed = entries.get(entries.size() - (keepsNothing ? 1 : 70)).offset;
            Tiering.until("a local start of " + partition + " after " + needed, () -> cluster.offset(partition, OffsetSpec.earliestLocal()) > needed);
        }
    }

    /** Compares every record at both isolation levels, and looks up timestamps. */
    void verify() throws Exception {
        for (int index = 0; index < partitions.size(); index++) {
            TopicPartition partition = partition(index);
            List<Entry> entries = partitions.get(index).stream().filter(entry -> entry.offset >= start).toList();
            Tiering.expect("the log start of " + partition, start, cluster.offset(partition, OffsetSpec.earliest()));
            long middle = entries.get(entries.size() * 2 / 3).offset;
            read(cluster.uncommitted, partition, start, entries, false);
            read(cluster.committed, partition, start, entries, true);
            read(cluster.committed, partition, middle, entries, true);
            for (int at = 0; at < entries.size(); at += entries.size() / 5) lookUp(partition, entries, entries.get(at).timestamp);
        }
    }

    private void read(Consumer<String, String> consumer, TopicPartition partition, long from, List<Entry> entries, boolean onlyCommitted) throws Exception {
        Iterator<Entry> expected = entries.stream().filter(entry -> entry.offset >= from && !(onlyCommitted && entry.isAborted)).iterator();
        long last = entries.get(entries.size() - 1).offset;
        String what = partition + " from " + from + (onlyCommitted ? " with read_committed" : " with read_uncommitted");
        consumer.assign(List.of(partition));
        consumer.seek(partition, from);
        long deadline = System.currentTimeMillis() + Tiering.TIMEOUT_MS;
        while (consumer.position(partition) <= last) {
            if (System.currentTimeMillis() > deadline) throw new AssertionError(what + " stays at " + consumer.position(partition));
            for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(20))) {
                Tiering.expect(what, expected.hasNext() ? withoutOutcome(expected.next()) : null, new Entry(record.offset(), record.timestamp(), record.value(), false));
            }
        }
        if (expected.hasNext()) throw new AssertionError(what + " lacks " + expected.next());
        consumer.unsubscribe();
    }

    private static Entry withoutOutcome(Entry entry) {
        return new Entry(entry.offset, entry.timestamp, entry.value, false);
    }

    private void lookUp(TopicPartition partition, List<Entry> entries, long timestamp) throws Exception {
        long first = entries.stream().filter(entry -> entry.timestamp >= timestamp).findFirst().orElseThrow().offset;
        long found = cluster.offset(partition, OffsetSpec.forTimestamp(timestamp));
        // A marker has a timestamp too, which no client sees.
        boolean isEarlierMarker = found >= start && found < first && entries.stream().noneMatch(entry -> entry.offset == found);
        if (!isEarlierMarker) Tiering.expect("the offset of " + partition + " at " + timestamp, first, found);
    }
}
