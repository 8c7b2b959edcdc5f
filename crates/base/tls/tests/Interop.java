// Answers the questions of java.rs with Java and Apache Kafka: one line of input, with tabs, yields one line of output.

import java.io.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import javax.net.ssl.*;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

public class Interop {
    public static void main(String[] arguments) throws Exception {
        var questions = new BufferedReader(new FileReader(arguments[0], StandardCharsets.UTF_8));
        try (var answers = new PrintWriter(arguments[1], StandardCharsets.UTF_8)) {
            for (String line; (line = questions.readLine()) != null; ) {
                answers.println(answer(line.split("\t", -1)).replace("\r", "<CR>").replace("\n", " "));
            }
        }
    }

    static String answer(String[] words) throws Exception {
        return switch (words[0]) {
            case "subject" -> "[" + new X500Principal(HexFormat.of().parseHex(words[1])).getName() + "]";
            case "rules" -> map(words[1], words[2]);
            case "keytool" -> keytool(words[1], words[2]);
            case "handshake" -> handshake(words[1], words[2], words[3]);
            default -> throw new IllegalArgumentException(words[0]);
        };
    }

    static String map(String rules, String subject) {
        try {
            return "[" + SslPrincipalMapper.fromRules(rules).getName(subject) + "]";
        } catch (IOException noMatch) {
            return "no match";
        } catch (IllegalArgumentException invalid) {
            return "invalid";
        }
    }

    // With the property set, keytool writes PKCS#12 with the algorithms of Java 8. It ends the process if it fails.
    static String keytool(String release, String arguments) throws Exception {
        System.clearProperty("keystore.pkcs12.legacy");
        if (release.equals("8")) {
            System.setProperty("keystore.pkcs12.legacy", "true");
        }
        Object words = arguments.split(" ");
        Class.forName("sun.security.tools.keytool.Main").getMethod("main", String[].class).invoke(null, words);
        return "done";
    }

    static DefaultSslEngineFactory factory(String file) throws IOException {
        var properties = new Properties();
        try (var input = new FileInputStream(file)) {
            properties.load(input);
        }
        var definition = new ConfigDef().withClientSslSupport();
        definition.define("ssl.client.auth", ConfigDef.Type.STRING, "none", ConfigDef.Importance.LOW, "");
        var factory = new DefaultSslEngineFactory();
        factory.configure(definition.parse(properties));
        return factory;
    }

    static String handshake(String clientFile, String serverFile, String host) throws IOException {
        var settings = new Properties();
        try (var input = new FileInputStream(clientFile)) {
            settings.load(input);
        }
        var algorithm = settings.getProperty("ssl.endpoint.identification.algorithm", "https");
        var toServer = ByteBuffer.allocate(65536);
        var toClient = ByteBuffer.allocate(65536);
        try {
            var client = factory(clientFile).createClientSslEngine(host, 9093, algorithm);
            var server = factory(serverFile).createServerSslEngine("client", 1);
            client.beginHandshake();
            server.beginHandshake();
            for (int turn = 0; turn < 50; turn++) {
                step(client, toClient, toServer);
                step(server, toServer, toClient);
            }
            if (!client.getSession().isValid() || !server.getSession().isValid()) {
                return "refused: the handshake is incomplete";
            }
            return server.getNeedClientAuth() ? "User:" + server.getSession().getPeerPrincipal().getName() : "User:ANONYMOUS";
        } catch (SSLException | RuntimeException refusal) {
            // Java throws the latter if it cannot parse a certificate, or cannot compare a name with a constraint.
            return "refused: " + refusal.getMessage();
        }
    }

    static void step(SSLEngine engine, ByteBuffer input, ByteBuffer output) throws SSLException {
        switch (engine.getHandshakeStatus()) {
            case NEED_TASK -> engine.getDelegatedTask().run();
            case NEED_WRAP -> engine.wrap(ByteBuffer.allocate(0), output);
            default -> {
                engine.unwrap(input.flip(), ByteBuffer.allocate(32768));
                input.compact();
            }
        }
    }
}
