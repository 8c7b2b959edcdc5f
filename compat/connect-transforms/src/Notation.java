import com.fasterxml.jackson.databind.ObjectMapper;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.sink.SinkRecord;

/** Prints Connect's data as lines of JSON. Each schema is printed once, before its first use, and then has a number. */
final class Notation {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Map<Object, Integer> SCHEMAS = new HashMap<>();

    static void print(Object line) {
        try {
            System.out.println(JSON.writeValueAsString(line));
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    /** Names and values in turn. Null values are left out. */
    static Map<String, Object> object(Object... pairs) {
        var object = new LinkedHashMap<String, Object>();
        for (int i = 0; i < pairs.length; i += 2) {
            if (pairs[i + 1] != null) object.put((String) pairs[i], pairs[i + 1]);
        }
        return object;
    }

    static Integer schema(Schema s) {
        if (s == null) return null;
        var type = s.type();
        var described = object("schema", type.getName(), "optional", s.isOptional() ? true : null, "name", s.name(),
            "version", s.version(), "doc", s.doc(), "parameters", s.parameters(),
            "keys", type == Schema.Type.MAP ? schema(s.keySchema()) : null,
            "values", type == Schema.Type.MAP || type == Schema.Type.ARRAY ? schema(s.valueSchema()) : null,
            "fields", type == Schema.Type.STRUCT ? s.fields().stream().map(f -> List.of(f.name(), schema(f.schema()))).toList() : null,
            "default", s.defaultValue() instanceof Struct struct ? fields(struct) : value(s.defaultValue()));
        if (!SCHEMAS.containsKey(described)) {
            SCHEMAS.put(described, SCHEMAS.size());
            print(described);
        }
        return SCHEMAS.get(described);
    }

    private static List<Object> fields(Struct struct) {
        return struct.schema().fields().stream().map(f -> value(struct.getWithoutDefault(f.name()))).toList();
    }

    static Object value(Object v) {
        if (v == null || v instanceof Boolean) return v;
        if (v instanceof String) return "s:" + v;
        if (v instanceof Byte) return "i8:" + v;
        if (v instanceof Short) return "i16:" + v;
        if (v instanceof Integer) return "i32:" + v;
        if (v instanceof Long) return "i64:" + v;
        if (v instanceof Float) return "f32:" + v;
        if (v instanceof Double) return "f64:" + v;
        if (v instanceof BigDecimal) return "decimal:" + v;
        if (v instanceof Date date) return "date:" + date.getTime();
        if (v instanceof ByteBuffer buffer) return value(Utils.toArray(buffer));
        if (v instanceof byte[] bytes) return "bytes:" + HexFormat.of().formatHex(bytes);
        if (v instanceof List<?> list) return list.stream().map(Notation::value).toList();
        if (v instanceof Map<?, ?> map) {
            return object("map", map.entrySet().stream().map(e -> Arrays.asList(value(e.getKey()), value(e.getValue()))).toList());
        }
        return object("struct", schema(((Struct) v).schema()), "fields", fields((Struct) v));
    }

    static Map<String, Object> record(ConnectRecord<?> r) {
        var headers = new ArrayList<Object>();
        r.headers().forEach(h -> headers.add(Arrays.asList(h.key(), schema(h.schema()), value(h.value()))));
        var record = new LinkedHashMap<String, Object>();
        record.put("topic", r.topic());
        record.put("partition", r.kafkaPartition());
        record.put("offset", r instanceof SinkRecord sink ? sink.kafkaOffset() : null);
        record.put("timestamp", r.timestamp());
        record.put("key", Arrays.asList(schema(r.keySchema()), value(r.key())));
        record.put("value", Arrays.asList(schema(r.valueSchema()), value(r.value())));
        record.put("headers", headers);
        return record;
    }
}
