// Drives a worker with org.sourcelab:kafka-connect-client. Arguments: the worker's URL, a name, and a file with one line.

import java.util.HashMap;
import java.util.Map;
import java.util.function.BooleanSupplier;
import org.sourcelab.kafka.connect.apiclient.Configuration;
import org.sourcelab.kafka.connect.apiclient.KafkaConnectClient;
import org.sourcelab.kafka.connect.apiclient.request.dto.ConnectorPluginConfigDefinition;
import org.sourcelab.kafka.connect.apiclient.request.dto.NewConnectorDefinition;
import org.sourcelab.kafka.connect.apiclient.request.post.PostConnectorRestart;
import org.sourcelab.kafka.connect.apiclient.rest.exceptions.ConcurrentConfigModificationException;
import org.sourcelab.kafka.connect.apiclient.rest.exceptions.ResourceNotFoundException;

public class Drive {
    static final String SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector";

    static void until(String what, BooleanSupplier holds) throws InterruptedException {
        for (long end = System.nanoTime() + 120_000_000_000L; System.nanoTime() < end; Thread.sleep(50)) {
            try {
                if (holds.getAsBoolean()) {
                    return;
                }
            } catch (ResourceNotFoundException | ConcurrentConfigModificationException early) {
                // The connector has no status yet, or the workers rebalance.
            }
        }
        throw new AssertionError(what);
    }

    static void check(String what, boolean holds) {
        if (!holds) {
            throw new AssertionError(what);
        }
    }

    public static void main(String[] arguments) throws Exception {
        var client = new KafkaConnectClient(new Configuration(arguments[0]));
        String name = arguments[1];
        check("version", client.getConnectServerVersion().getVersion().startsWith("4."));
        check("plugins", client.getConnectorPlugins().stream().anyMatch(it -> it.getClassName().equals(SOURCE)));

        var config = new HashMap<>(Map.of("name", name, "connector.class", SOURCE, "file", arguments[2], "a.password", "canary"));
        check("no topic", client.validateConnectorPluginConfig(new ConnectorPluginConfigDefinition(SOURCE, config)).getErrorCount() > 0);
        config.put("topic", name);
        check("valid", client.validateConnectorPluginConfig(new ConnectorPluginConfigDefinition(SOURCE, config)).getErrorCount() == 0);

        until("create", () -> client.addConnector(new NewConnectorDefinition(name, config)).getType().equals("source"));
        until("topics", () -> client.getConnectorTopics(name).getTopics().contains(name));
        check("info", client.getConnector(name).getTasks().size() == 1);
        check("list", client.getConnectorsWithAllExpandedMetadata().getStatusForConnector(name).getType().equals("source"));
        until("reset topics", () -> client.resetConnectorTopics(name));

        var shown = new HashMap<>(client.getConnectorConfig(name));
        check("mask", shown.get("a.password").equals("[hidden]"));
        shown.put("batch.size", "7");
        until("update", () -> client.updateConnectorConfig(name, shown).getConfig().equals(shown));
        until("tasks", () -> client.getConnectorTasks(name).stream().anyMatch(it -> "7".equals(it.getConfig().get("batch.size"))));

        until("pause", () -> client.pauseConnector(name));
        until("paused", () -> client.getConnectorTaskStatus(name, 0).getState().equals("PAUSED"));
        until("resume", () -> client.resumeConnector(name));
        until("restart", () -> client.restartConnector(name));
        until("restart all", () -> client.restartConnector(new PostConnectorRestart(name).withIncludeTasks(true)));
        until("restart the task", () -> client.restartConnectorTask(name, 0));
        until("running", () -> client.getConnectorTaskStatus(name, 0).getState().equals("RUNNING"));
        until("stop", () -> client.stopConnector(name));
        until("stopped", () -> client.getConnectorStatus(name).getConnector().get("state").equals("STOPPED"));
        until("delete", () -> client.deleteConnector(name));
        check("deleted", !client.getConnectors().contains(name));
    }
}
