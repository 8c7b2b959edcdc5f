import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * The Java workers of `cargo xtask chaos queues`. Each thread takes one task at a time, and writes events like those of
 * kafka-verifiable-share-consumer.sh to a file of its own. Arguments: servers, topic, group, threads, prefix of the files.
 */
public class QueueWorkers {
    public static void main(String[] arguments) throws IOException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        for (int number = 0; number < Integer.parseInt(arguments[3]); number++) {
            var events = new FileOutputStream(arguments[4] + "-" + number + ".json");
            new Thread(() -> work(arguments[0], arguments[1], arguments[2], events)).start();
        }
    }

    static void work(String servers, String topic, String group, FileOutputStream events) {
        Map<String, Object> config = Map.of(
                "bootstrap.servers", servers, "group.id", group, "max.poll.records", 1, "share.acquire.mode", "record_limit");
        var consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.setAcknowledgementCommitCallback((offsets, error) ->
                offsets.values().forEach(all -> all.forEach(offset -> write(events, "offsets_acknowledged", offset, error == null))));
        consumer.subscribe(List.of(topic));
        while (true) {
            consumer.poll(Duration.ofMillis(500)).forEach(record -> write(events, "records_consumed", record.offset(), true));
        }
    }

    static void write(FileOutputStream events, String name, long offset, boolean success) {
        var line = "{\"timestamp\":" + System.currentTimeMillis() + ",\"name\":\"" + name + "\",\"offsets\":[" + offset + "],\"success\":" + success + "}\n";
        try {
            events.write(line.getBytes());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
