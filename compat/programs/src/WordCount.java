import java.util.List;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

/** Counts the words of the topic `input`, and writes each new count to `output`. The argument is a properties file. */
public final class WordCount {
    public static void main(String[] arguments) throws Exception {
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream("input", Consumed.with(text, text))
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.with(text, text))
            .count()
            .toStream()
            .mapValues(count -> count.toString())
            .to("output", Produced.with(text, text));
        new KafkaStreams(builder.build(), Utils.loadProps(arguments[0])).start();
    }
}
