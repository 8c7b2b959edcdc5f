import java.time.Duration;
import org.apache.kafka.streams.tests.SmokeTestDriver;

/** Runs the two halves of Kafka's smoke test, with exactly-once processing, against the brokers in the argument. */
public class SmokeDriver {
    private static final int KEYS = 20;
    private static final int RECORDS_PER_KEY = 1000;

    public static void main(String[] arguments) throws InterruptedException {
        var written = SmokeTestDriver.generate(arguments[0], KEYS, RECORDS_PER_KEY, Duration.ofSeconds(90));
        // The verification fails if a transaction commits between two of its lookups of the end offsets.
        Thread.sleep(10_000);
        SmokeTestDriver.verify(arguments[0], written, RECORDS_PER_KEY, true);
    }
}
