import java.time.Duration;
import java.util.List;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.TimeWindows;

/** The twin of crates/streams/examples/workloads.rs. The arguments are a properties file and the name of the workload. */
public final class Workloads {
    public static void main(String[] arguments) throws Exception {
        var builder = new StreamsBuilder();
        switch (arguments[1]) {
            case "word-count" -> builder.<String, String>stream("input")
                .flatMapValues(line -> List.of(line.split(" ")))
                .groupBy((key, word) -> word)
                .count()
                .toStream()
                .mapValues(count -> count.toString())
                .to("output");
            case "windows" -> builder.stream("input", Consumed.<String, String>with(
                    (record, partitionTime) -> Long.parseLong(((String) record.value()).substring("event ".length()))))
                .groupByKey()
                .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofSeconds(1)))
                .count()
                .toStream()
                .map((window, count) -> KeyValue.pair(window.key(), count.toString()))
                .to("output");
            case "join" -> {
                var table = builder.<String, String>table("table");
                builder.<String, String>stream("input").join(table, (event, row) -> event + " " + row).to("output");
            }
            case "table" -> builder.<String, String>stream("input").groupByKey().reduce((older, newer) -> newer);
            default -> throw new IllegalArgumentException("there is no workload " + arguments[1]);
        }
        var properties = Utils.loadProps(arguments[0]);
        properties.put("default.key.serde", Serdes.StringSerde.class);
        properties.put("default.value.serde", Serdes.StringSerde.class);
        var streams = new KafkaStreams(builder.build(), properties);
        streams.setStateListener((state, old) -> {
            if (state == KafkaStreams.State.RUNNING) {
                System.out.println("RUNNING");
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
