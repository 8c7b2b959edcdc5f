import java.time.Instant;
import java.util.StringJoiner;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/** Collects the result of the check `values`, until each partition has had the value `end`. */
final class Values {
    private final StringJoiner words = new StringJoiner(" ");
    private final Instant deadline = Instant.now().plusSeconds(60);
    private int ends;

    synchronized void take(ConsumerRecord<byte[], byte[]> record) {
        String value = record.value() == null ? "null" : new String(record.value());
        words.add(record.partition() + ":" + value);
        if (value.equals("end")) ends++;
    }

    synchronized boolean unfinished() {
        return ends < Records.PARTITIONS && Instant.now().isBefore(deadline);
    }

    @Override
    public synchronized String toString() {
        return words.toString();
    }
}
