import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Asks Avro's Java library about the tables in the folder that the argument names. It fails if the library disagrees with a
 * verdict of avro.txt, and prints the lines of avro-java.txt with the library's own answers.
 */
public class AvroInterop {
    public static void main(String[] arguments) throws Exception {
        int wrong = 0;
        for (String[] row : rows(Path.of(arguments[0], "avro.txt"))) {
            boolean backward = reads(row[1], row[0]), forward = reads(row[0], row[1]);
            String verdict = backward ? (forward ? "full" : "backward") : (forward ? "forward" : "none");
            if (!verdict.equals(row[2])) {
                System.err.println("Java says " + verdict + ": " + String.join(" | ", row));
                wrong++;
            }
        }
        List<String[]> rows = rows(Path.of(arguments[0], "avro-java.txt"));
        for (String[] reader : rows) {
            StringBuilder marks = new StringBuilder();
            for (String[] writer : rows) marks.append(reads(reader[0], writer[0]) ? '+' : '-');
            System.out.write((reader[0] + " | " + parse(reader[0]) + " | " + marks + "\n").getBytes("UTF-8"));
        }
        System.out.flush();
        System.exit(wrong == 0 ? 0 : 1);
    }

    static List<String[]> rows(Path file) throws Exception {
        return Files.readAllLines(file).stream().filter(line -> !line.isEmpty() && !line.startsWith("#"))
            .map(line -> line.split(" \\| ")).toList();
    }

    static Schema parse(String text) {
        String record = "{\"type\":\"record\",\"name\":\"R\",\"fields\":[%s]}";
        return new Schema.Parser().parse(text.startsWith("fields ") ? record.formatted(text.substring(7)) : text);
    }

    static boolean reads(String reader, String writer) {
        Schema reading = parse(reader), writing = parse(writer);
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reading, writing).getType()
                == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
        } catch (AvroRuntimeException ambiguousAlias) {
            return false;
        }
    }
}
