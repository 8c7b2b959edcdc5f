import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Runs the secure cases with Apache Kafka's own Java client. The contract is in compat/README.md. */
public final class Secure {
    public static void main(String[] arguments) {
        SecureCase.runAll(arguments, Secure::produceAndConsume);
    }

    private static void produceAndConsume(SecureCase test) throws Exception {
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(test.producerSettings())) {
            for (int partition = 0; partition < SecureCase.PARTITIONS; partition++) {
                producer.send(new ProducerRecord<>(test.topic(), partition, null, test.name())).get();
            }
        }
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(test.consumerSettings())) {
            consumer.subscribe(List.of(test.topic()));
            Instant deadline = Instant.now().plusSeconds(60);
            for (int found = 0; found < SecureCase.PARTITIONS; ) {
                if (Instant.now().isAfter(deadline)) {
                    throw new TimeoutException(found + " records were read");
                }
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    found += record.value().equals(test.name()) ? 1 : 0;
                }
            }
        }
    }
}
