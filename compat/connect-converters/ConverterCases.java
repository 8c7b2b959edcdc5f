import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.stream.*;
import org.apache.kafka.connect.data.*;
import org.apache.kafka.connect.storage.HeaderConverter;

/**
 * Writes the answers of Kafka's converters into crates/connect/converters/testdata/kafka.txt, whose head explains the
 * format. Arguments: that file, and the number of random cases of each kind.
 */
public class ConverterCases {
    private static final String RANDOM = "# Random cases. The program writes everything below.";
    private static HeaderConverter reader;
    private static List<String> writers = List.of();

    public static void main(String[] arguments) throws Exception {
        Path file = Path.of(arguments[0]);
        var lines = new ArrayList<>(Files.readAllLines(file).stream().takeWhile(line -> !line.equals(RANDOM)).toList());
        lines.add(RANDOM);
        int count = Integer.parseInt(arguments[1]);
        lines.addAll(List.of("read storage.SimpleHeaderConverter", "write storage.SimpleHeaderConverter"));
        lines.addAll(random(count, "[ [ [ ] ] { } , , : \" \" \\ %20 1 1 -200 2.5 1e3, 70000 a true null 2024-02-29 01:02:03.004Z"));
        lines.addAll(List.of("read json.JsonConverter schemas.enable=false", "write json.JsonConverter schemas.enable=false"));
        lines.addAll(random(count, "[ [ ] ] { {\"a\": } , : \" \"b\" \\ \\n %20 1 0 - .5 e2 true null %C3%A9"));
        var out = new ArrayList<String>();
        for (String line : lines.stream().filter(line -> !line.startsWith("  ")).toList()) {
            out.add(line);
            if (line.startsWith("read ")) reader = converter(line.substring(5));
            if (line.startsWith("write")) writers = Stream.of(line.substring(5).split("\\|")).map(String::trim).filter(one -> !one.isEmpty()).toList();
            if (line.startsWith("<")) answer(unescape(line.substring(1).trim()), out);
        }
        Files.write(file, out);
    }

    /** No case starts with a blank: of the header " [a", Kafka keeps only the blank, and Barnabas keeps the text. */
    private static List<String> random(int count, String pieces) {
        var random = new Random(1);
        String[] all = pieces.split(" ");
        return Stream.generate(() -> random.ints(1 + random.nextInt(7), 0, all.length).mapToObj(i -> all[i]).collect(Collectors.joining()))
            .map(text -> "< " + (random.nextBoolean() ? text : "[" + text + "]")).filter(line -> !line.startsWith("< %20")).distinct().limit(count).toList();
    }

    private static void answer(byte[] bytes, List<String> out) {
        SchemaAndValue[] read = {null};
        out.add("  = " + attempt(() -> {
            read[0] = Objects.requireNonNullElse(reader.toConnectHeader("t", "h", bytes), SchemaAndValue.NULL);
            return schema(read[0].schema()) + " " + value(read[0].value());
        }));
        if (read[0] != null) writers.forEach(writer -> out.add("  > " + attempt(() -> write(writer, read[0].schema(), read[0].value()))));
    }

    /** A writer is a converter, or the name of a method of Values without "convertTo". */
    private static String write(String writer, Schema schema, Object value) throws Exception {
        if (writer.contains(".")) return escape(converter(writer).fromConnectHeader("t", "h", schema, value));
        if (writer.equals("Decimal")) return value(Values.convertToDecimal(schema, value, 2));
        return value(Values.class.getMethod("convertTo" + writer, Schema.class, Object.class).invoke(null, schema, value));
    }

    private static String attempt(Callable<String> call) {
        try {
            return call.call();
        } catch (Exception error) {
            boolean isKafkas = error instanceof org.apache.kafka.connect.errors.DataException;
            return ("error: " + (isKafkas ? error.getMessage().replaceAll(": $", "") : "")).trim();
        }
    }

    private static HeaderConverter converter(String line) throws Exception {
        String[] words = line.split(" ");
        var config = new HashMap<>(Map.of("converter.type", "header"));
        Stream.of(words).skip(1).map(word -> word.split("=", 2)).forEach(pair -> config.put(pair[0], pair[1]));
        var converter = (HeaderConverter) Class.forName("org.apache.kafka.connect." + words[0]).getConstructor().newInstance();
        converter.configure(config);
        return converter;
    }

    private static String schema(Schema schema) {
        if (schema == null) return "-";
        var parts = new ArrayList<String>();
        if (schema.name() != null) parts.add("name=" + schema.name().replace("org.apache.kafka.connect.data.", ""));
        if (schema.version() != null) parts.add("version=" + schema.version());
        if (schema.doc() != null) parts.add("doc=" + schema.doc());
        if (schema.parameters() != null) schema.parameters().forEach((name, value) -> parts.add(name + "=" + value));
        if (schema.defaultValue() != null) parts.add("default=" + value(schema.defaultValue()));
        switch (schema.type()) {
            case ARRAY -> parts.add(schema(schema.valueSchema()));
            case MAP -> parts.addAll(List.of(schema(schema.keySchema()), schema(schema.valueSchema())));
            case STRUCT -> schema.fields().forEach(field -> parts.add(field.name() + ":" + schema(field.schema())));
            default -> { }
        }
        return schema.type() + (schema.isOptional() ? "?" : "") + (parts.isEmpty() ? "" : parts);
    }

    private static String value(Object value) {
        if (value == null || value instanceof Boolean) return "" + value;
        if (value instanceof String text) return '"' + escape(text.getBytes(StandardCharsets.UTF_8)) + '"';
        if (value instanceof byte[] bytes) return "bytes:" + escape(bytes);
        if (value instanceof java.util.Date date) return "Date:" + date.getTime();
        if (value instanceof List<?> list) return list.stream().map(ConverterCases::value).toList().toString();
        if (value instanceof Map<?, ?> map) return "Map" + map.entrySet().stream().map(entry -> value(entry.getKey()) + "=" + value(entry.getValue())).toList();
        if (value instanceof Struct struct) return "Struct" + struct.schema().fields().stream().map(field -> value(struct.getWithoutDefault(field.name()))).toList();
        return value.getClass().getSimpleName() + ":" + value;
    }

    private static String escape(byte[] bytes) {
        if (bytes == null) return "%null";
        var text = new StringBuilder();
        for (byte one : bytes) text.append(one >= ' ' && one < 127 && one != '%' ? (char) one + "" : "%%%02X".formatted(one));
        return text.toString();
    }

    private static byte[] unescape(String text) {
        if (text.equals("%null")) return null;
        var bytes = new ByteArrayOutputStream();
        for (int i = 0; i < text.length(); i += text.charAt(i) == '%' ? 3 : 1) {
            bytes.write(text.charAt(i) == '%' ? HexFormat.fromHexDigits(text, i + 1, i + 3) : text.charAt(i));
        }
        return bytes.toByteArray();
    }
}
