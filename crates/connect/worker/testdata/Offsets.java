// Writes offsets.bin with Apache Kafka's own classes, or prints an offsets file as Kafka reads it.
// java -cp 'KAFKA/libs/*' Offsets.java write|read FILE

import java.util.*;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.runtime.standalone.StandaloneConfig;
import org.apache.kafka.connect.storage.*;

public class Offsets {
    static Map<String, Object> hashed(Object... pairs) {
        var map = new HashMap<String, Object>();
        for (int i = 0; i < pairs.length; i += 2) map.put((String) pairs[i], pairs[i + 1]);
        return map;
    }

    public static void main(String[] arguments) throws Exception {
        var json = new JsonConverter();
        json.configure(Map.of("schemas.enable", "false"), true);
        var store = new FileOffsetBackingStore(json);
        var converter = JsonConverter.class.getName();
        store.configure(new StandaloneConfig(Map.of("offset.storage.file.filename", arguments[1],
            "bootstrap.servers", "localhost:1", "key.converter", converter, "value.converter", converter)));
        store.start();
        if (arguments[0].equals("write")) {
            var writer = new OffsetStorageWriter(store, "c", json, json);
            writer.offset(Map.of("filename", "t\u00e9st.txt"), Map.of("position", 120L));
            writer.offset(Map.of("filename", "gone"), null);
            writer.offset(hashed("topic", "t", "partition", 3, "cluster", "a"), Map.of("offset", 7L));
            writer.offset(hashed("table", "users", "protocol", "1"), Map.of("done", true));
            var wide = new HashMap<String, Object>();
            for (int i = 0; i < 14; i++) wide.put("k" + (char) ('a' + i) + "\u00fc", i);
            writer.offset(wide, Map.of("at", 1.5));
            writer.beginFlush();
            writer.doFlush((error, result) -> {}).get();
        }
        var reader = new OffsetStorageReaderImpl(store, "c", json, json);
        reader.offsets(store.connectorPartitions("c")).forEach((key, value) -> System.out.println(key + " " + value));
        store.stop();
    }
}
