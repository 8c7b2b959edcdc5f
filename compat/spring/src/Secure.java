import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.event.ConsumerStoppedEvent;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;

/** Runs the secure cases with spring-kafka's template and listener container. The contract is in compat/README.md. */
public final class Secure {
    public static void main(String[] arguments) {
        SecureCase.runAll(arguments, test -> {
            produce(test);
            consume(test);
        });
    }

    private static void produce(SecureCase test) throws Exception {
        var factory = new DefaultKafkaProducerFactory<String, String>(test.producerSettings());
        try {
            for (int partition = 0; partition < SecureCase.PARTITIONS; partition++) {
                new KafkaTemplate<>(factory).send(test.topic(), partition, null, test.name()).get();
            }
        } finally {
            factory.destroy();
        }
    }

    private static void consume(SecureCase test) throws Exception {
        var done = new CompletableFuture<Void>();
        var found = new AtomicInteger();
        var properties = new ContainerProperties(test.topic());
        properties.setMessageListener((MessageListener<String, String>) record -> {
            if (record.value().equals(test.name()) && found.incrementAndGet() == SecureCase.PARTITIONS) {
                done.complete(null);
            }
        });
        var factory = new DefaultKafkaConsumerFactory<String, String>(test.consumerSettings());
        var container = new KafkaMessageListenerContainer<>(factory, properties);
        container.setApplicationEventPublisher(event -> {
            if (event instanceof ConsumerStoppedEvent stopped) {
                boolean isRefused = stopped.getReason() == ConsumerStoppedEvent.Reason.AUTH;
                done.completeExceptionally(new IllegalStateException(isRefused ? "not authorized" : stopped.getReason().name()));
            }
        });
        container.start();
        try {
            done.get(60, TimeUnit.SECONDS);
        } finally {
            container.stop();
        }
    }
}
