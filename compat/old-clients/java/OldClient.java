import java.util.*;
import java.util.concurrent.Future;
import javax.security.auth.login.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Runs with each Java client from 0.10.0 to 3.9. The contract is in ../README.md. */
public class OldClient {
    static final Properties SETTINGS = new Properties();

    public static void main(String[] arguments) throws Exception {
        SETTINGS.put("bootstrap.servers", System.getenv("ADDRESS"));
        if (!System.getenv("MECHANISM").isEmpty()) {
            logIn(System.getenv("MECHANISM"));
        }
        switch (arguments[0]) {
            case "produce" -> produce(arguments[1], arguments[2]);
            case "consume" -> consume(arguments[1], arguments[2], Integer.parseInt(arguments[3]));
            default -> administer(arguments[0], arguments[1]);
        }
    }

    static void logIn(String mechanism) {
        SETTINGS.put("security.protocol", "SASL_PLAINTEXT");
        SETTINGS.put("sasl.mechanism", mechanism);
        var module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        var entry = new AppConfigurationEntry("org.apache.kafka.common.security." + module,
            AppConfigurationEntry.LoginModuleControlFlag.REQUIRED, Map.of("username", "admin", "password", "secret"));
        // Version 0.10.0 has no sasl.jaas.config.
        Configuration.setConfiguration(new Configuration() {
            public AppConfigurationEntry[] getAppConfigurationEntry(String name) {
                return new AppConfigurationEntry[] {entry};
            }
        });
    }

    static void produce(String topic, String codec) throws Exception {
        SETTINGS.put("compression.type", codec);
        try (var producer = new KafkaProducer<>(SETTINGS, new StringSerializer(), new StringSerializer())) {
            List<Future<?>> sent = new ArrayList<>();
            for (String line : new String(System.in.readAllBytes()).split("\n")) {
                var fields = Arrays.stream(line.split("\t", -1)).map(field -> field.equals("-") ? null : field).toList();
                long timestamp = 1_700_000_000_000L + sent.size();
                sent.add(producer.send(new ProducerRecord<>(topic, 0, timestamp, fields.get(0), fields.get(1))));
            }
            for (var result : sent) {
                result.get();
            }
        }
    }

    static void consume(String topic, String group, int count) {
        SETTINGS.putAll(Map.of("group.id", group, "auto.offset.reset", "earliest", "enable.auto.commit", "false"));
        try (var consumer = new KafkaConsumer<>(SETTINGS, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var record : consumer.poll(1000)) {
                    System.out.println(record.offset() + "\t" + record.timestamp() + "\t"
                        + Objects.toString(record.key(), "-") + "\t" + Objects.toString(record.value(), "-"));
                    if (--count == 0) {
                        consumer.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(record.offset() + 1)));
                        return;
                    }
                }
            }
        }
    }

    static void administer(String command, String topic) throws Exception {
        try (var admin = AdminClient.create(SETTINGS)) {
            switch (command) {
                case "create" -> admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
                case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
                case "config" -> {
                    var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
                    var config = admin.describeConfigs(List.of(resource)).all().get().get(resource);
                    System.out.println(config.get("segment.ms").value());
                }
                case "acls" -> {
                    for (var acl : admin.describeAcls(AclBindingFilter.ANY).values().get()) {
                        System.out.println(acl.entry().principal());
                    }
                }
                case "log-dirs" -> admin.describeLogDirs(List.of(1)).all().get().get(1).keySet().forEach(System.out::println);
                default -> throw new IllegalArgumentException(command);
            }
        }
    }
}
