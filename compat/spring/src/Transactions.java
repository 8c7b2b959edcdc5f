import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;

/** The check `transactions`, with KafkaTemplate. */
record Transactions(String bootstrap, String topic) {
    /** A template aborts its transaction when the callback throws an exception. */
    private static final class Abort extends RuntimeException { }

    String run() throws Failure {
        var old = template();
        for (int p = 0; p < Records.PARTITIONS; p++) {
            var partition = new TopicPartition(topic, p);
            try {
                write(old, "t" + p, () -> {
                    old.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(1)), new ConsumerGroupMetadata(topic));
                    if (partition.partition() == 1) throw new Abort();
                });
            } catch (Abort expected) {
                // The template has aborted the transaction.
            }
        }
        try {
            write(old, "fenced", () -> write(template(), "end", () -> { }));
        } catch (KafkaException refusal) {
            return refusal.toString();
        }
        throw new Failure("the old producer could commit");
    }

    private KafkaTemplate<byte[], byte[]> template() {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        var factory = new DefaultKafkaProducerFactory<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        factory.setTransactionIdPrefix(topic);
        return new KafkaTemplate<>(factory);
    }

    private void write(KafkaTemplate<byte[], byte[]> template, String value, Runnable beforeCommit) {
        template.executeInTransaction(operations -> {
            for (int p = 0; p < Records.PARTITIONS; p++) operations.send(topic, p, null, Records.ascii(value)).join();
            beforeCommit.run();
            return null;
        });
    }
}
