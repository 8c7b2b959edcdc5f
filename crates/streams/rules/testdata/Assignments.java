import java.util.*;
import java.util.stream.Collectors;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.assignment.AssignmentConfigs;
import org.apache.kafka.streams.processor.assignment.ProcessId;
import org.apache.kafka.streams.processor.internals.assignment.*;

/**
 * Prints assignments.txt: what Kafka's HighAvailabilityTaskAssignor decides for random groups. Run it with the jars of
 * kafka-streams on the class path: java -cp 'libs/*' Assignments.java
 *
 * A line is "stateful stateless standbys warm-ups needs-probing", then for each instance "| threads lags active standby".
 */
public final class Assignments {
    public static void main(String[] arguments) {
        var random = new Random(1);
        for (int line = 0; line < 150; line++) {
            int stateful = 1 + random.nextInt(9), stateless = random.nextInt(5), standbys = random.nextInt(3), warmups = 1 + random.nextInt(3);
            var all = new TreeSet<TaskId>();
            for (int partition = 0; partition < stateful; partition++) all.add(new TaskId(0, partition));
            var withState = new TreeSet<>(all);
            for (int partition = 0; partition < stateless; partition++) all.add(new TaskId(1, partition));
            var clients = new TreeMap<ProcessId, ClientState>();
            var threads = new HashMap<ClientState, Integer>();
            for (int count = 1 + random.nextInt(4); count > 0; count--) {
                var lags = new TreeMap<TaskId, Long>();
                withState.forEach(task -> lags.put(task, new long[] {0, 50, 99, 99}[random.nextInt(4)]));
                var id = new ProcessId(new UUID(0, count));
                int capacity = 1 + random.nextInt(3);
                clients.put(id, new ClientState(Set.of(), Set.of(), lags, Map.of(), capacity, id));
                threads.put(clients.get(id), capacity);
            }
            var configs = new AssignmentConfigs(10, warmups, standbys, 60000, List.of(), 0, 0, "none");
            var racks = new RackAwareTaskAssignor(Cluster.empty(), Map.of(), Map.of(), Map.of(), Map.of(), null, configs, Time.SYSTEM);
            boolean probes = new HighAvailabilityTaskAssignor().assign(clients, all, withState, racks, configs);
            System.out.print(stateful + " " + stateless + " " + standbys + " " + warmups + " " + probes);
            for (var client : clients.values()) {
                var lags = list(withState.stream().map(client::lagFor).toList());
                System.out.print(" | " + threads.get(client) + " " + lags + " " + list(new TreeSet<>(client.activeTasks())) + " " + list(new TreeSet<>(client.standbyTasks())));
            }
            System.out.println();
        }
    }

    static String list(Collection<?> items) {
        return items.stream().map(Object::toString).collect(Collectors.joining(",", "[", "]"));
    }
}
