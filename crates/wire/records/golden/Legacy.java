import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.utils.Utils;

/** Prints message sets of formats 0 and 1. Run with the jars of Kafka 3.9.1 on the class path. */
public class Legacy {
    public static void main(String[] arguments) {
        for (String codec : new String[] {"none", "gzip", "snappy", "lz4"}) {
            print("v0-" + codec, 0, codec, TimestampType.CREATE_TIME);
            print("v1-" + codec, 1, codec, TimestampType.CREATE_TIME);
            print("v1-" + codec + "-append-time", 1, codec, TimestampType.LOG_APPEND_TIME);
        }
    }

    static void print(String name, int magic, String codec, TimestampType type) {
        long appendTime = type == TimestampType.LOG_APPEND_TIME ? 9000 : -1;
        MemoryRecordsBuilder builder = MemoryRecords.builder(
            ByteBuffer.allocate(1024), (byte) magic, Compression.of(codec).build(), type, 5, appendTime);
        builder.appendWithOffset(5, 1000, "a".getBytes(), "one".getBytes());
        builder.appendWithOffset(6, 3000, null, "two".getBytes());
        builder.appendWithOffset(9, 2000, "c".getBytes(), null);
        System.out.println(name + " " + HexFormat.of().formatHex(Utils.toArray(builder.build().buffer())));
    }
}
