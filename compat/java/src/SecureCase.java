import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** One of the secure cases of compat/README.md, with its settings for Kafka's Java client. */
record SecureCase(String name, String servers, String mechanism, String user, String secret, String topic, String group) {
    static final int PARTITIONS = 3;
    private static final String MODULES = "org.apache.kafka.common.security.";

    interface Client {
        void produceAndConsume(SecureCase test) throws Exception;
    }

    static void runAll(String[] arguments, Client client) {
        for (String argument : arguments) {
            String[] fields = argument.split("\t");
            SecureCase test = new SecureCase(fields[0], fields[1], fields[2], fields[3], fields[4], fields[5], fields[6]);
            try {
                client.produceAndConsume(test);
                System.out.println(test.name + "\tok\t");
            } catch (Exception error) {
                StringBuilder reasons = new StringBuilder();
                for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                    reasons.append(cause).append(' ');
                }
                System.out.println(test.name + "\tfail\t" + reasons.toString().replaceAll("\\s+", " "));
            }
        }
        System.exit(0);
    }

    Map<String, Object> producerSettings() throws IOException {
        Map<String, Object> settings = settings();
        settings.putAll(Map.of("key.serializer", StringSerializer.class, "value.serializer", StringSerializer.class));
        return settings;
    }

    Map<String, Object> consumerSettings() throws IOException {
        Map<String, Object> settings = settings();
        settings.putAll(Map.of("key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
        settings.putAll(Map.of("group.id", group, "auto.offset.reset", "earliest", "fetch.max.wait.ms", 50));
        return settings;
    }

    private Map<String, Object> settings() throws IOException {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", servers, "enable.metrics.push", false));
        settings.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", System.getenv("COMPAT_AUTHORITY")));
        if (mechanism.equals("SSL")) {
            settings.putAll(Map.of("security.protocol", "SSL", "ssl.keystore.type", "PEM"));
            settings.put("ssl.keystore.certificate.chain", Files.readString(Path.of(user)));
            settings.put("ssl.keystore.key", Files.readString(Path.of(secret)));
            return settings;
        }
        settings.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", mechanism));
        if (mechanism.equals("OAUTHBEARER")) {
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", "file:" + secret);
            settings.put("sasl.oauthbearer.token.endpoint.url", "file:" + secret);
            settings.put("sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler");
            settings.put("sasl.jaas.config", MODULES + "oauthbearer.OAuthBearerLoginModule required;");
        } else {
            String module = MODULES + (mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule");
            settings.put("sasl.jaas.config", "%s required username=\"%s\" password=\"%s\";".formatted(module, user, secret));
        }
        return settings;
    }
}
