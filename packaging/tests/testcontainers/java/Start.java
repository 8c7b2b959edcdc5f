// Starts the image with each of Java's classes, and runs a check with its address. The arguments are IMAGE CHECK.

import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

public class Start {
    @SuppressWarnings("deprecation")
    public static void main(String[] arguments) throws Exception {
        var image = DockerImageName.parse(arguments[0]);
        var likeConfluent = image.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.start();
            check(arguments[1], kafka.getBootstrapServers());
        }
        try (var kafka = new ConfluentKafkaContainer(likeConfluent)) {
            kafka.start();
            check(arguments[1], kafka.getBootstrapServers());
        }
        try (var kafka = new org.testcontainers.containers.KafkaContainer(likeConfluent)) {
            kafka.start();
            check(arguments[1], kafka.getBootstrapServers());
        }
    }

    private static void check(String program, String address) throws Exception {
        if (new ProcessBuilder(program, address).inheritIO().start().waitFor() != 0) {
            throw new AssertionError("the check of " + address + " failed");
        }
    }
}
