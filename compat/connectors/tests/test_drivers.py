"""Programs that use the REST API. Only the Java client runs here.

For Kafka UI, Redpanda Console and Terraform's provider, these tests make the requests that their source code makes.
"""

import json
import subprocess

import pytest

from harness import install
from harness.process import ROOT, until
from harness.worker import Worker

pytestmark = pytest.mark.full

SINK = "org.apache.kafka.connect.file.FileStreamSinkConnector"
# Kafka UI cannot read an answer with any other value in these fields.
DEFINITION_VALUES = {
    "type": {"BOOLEAN", "CLASS", "DOUBLE", "INT", "LIST", "LONG", "PASSWORD", "SHORT", "STRING"},
    "importance": {"LOW", "MEDIUM", "HIGH"},
    "width": {"SHORT", "MEDIUM", "LONG", "NONE"},
}


@pytest.fixture
def config(name, folder):
    return {
        "name": name,
        "connector.class": SINK,
        "topics": name,
        "file": str(folder / "out"),
        "consumer.override.max.poll.records": "7",
        "a.password": "canary",
    }


def stored_config(kafka, name):
    records = [record for record in kafka.records("shared-config") if record.key() == f"connector-{name}".encode()]
    return json.loads(records[-1].value())["properties"]


def validate(worker, config):
    return worker.ask("PUT", f"/connector-plugins/{config['connector.class']}/config/validate", config)["configs"]


def test_the_java_client_drives_a_worker(worker, name, folder):
    project = ROOT / "compat/connect/sourcelab"
    copy = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-f", project / "pom.xml"]
    jars = install.once("connect-client", lambda to: subprocess.run([*copy, f"-DoutputDirectory={to}"], check=True))
    (folder / "in").write_text("line\n")
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{jars}/*", project / "Drive.java"]
    subprocess.run([*java, worker.url, name, folder / "in"], check=True)


def test_kafka_ui_reads_a_connector_and_saves_it_with_its_own_mask(kafka, worker, name, config):
    path = f"/connectors/{name}"
    worker.ask("POST", "/connectors", {"name": name, "config": config})
    until("the task", lambda: len(worker.jobs(name)) == 2)
    assert worker.ask("GET", "/connectors?search=") == [name]
    info = worker.ask("GET", path)
    assert (info["type"], info["tasks"]) == ("sink", [{"connector": name, "task": 0}])
    assert [task["id"] for task in worker.ask("GET", f"{path}/tasks")] == info["tasks"]
    assert worker.ask("GET", f"{path}/tasks/0/status")["id"] == 0
    assert worker.ask("GET", f"{path}/topics") == {name: {"topics": []}}

    edited = worker.ask("GET", f"{path}/config") | {"a.password": "******", "tasks.max": 1}
    worker.ask("PUT", f"{path}/config", edited)
    assert stored_config(kafka, name) == config | {"tasks.max": "1"}
    status, answer = worker.send("PUT", f"{path}/config", edited | {"b.password": "******"})
    assert status == 400 and "Send the secret itself" in answer["message"]

    worker.ask("POST", f"{path}/restart?includeTasks=false&onlyFailed=false")
    for action, state in [("pause", "PAUSED"), ("resume", "RUNNING"), ("stop", "STOPPED")]:
        worker.ask("PUT", f"{path}/{action}")
        until(state, lambda state=state: {job["state"] for job in worker.jobs(name)} == {state})
    worker.ask("DELETE", f"{path}/offsets")


def redpanda_form(worker, start):
    """What the form sends if the user changes nothing: each value that is not the default, and each switch."""
    sent = dict(start)
    for entry in validate(worker, start):
        definition = entry["definition"] or {"name": "", "type": "", "default_value": None, "required": False}
        key, default = definition["name"], definition["default_value"] or ""
        value = start.get(key) or entry["value"]["value"] or default
        if definition["type"] == "BOOLEAN" and default:
            sent[key] = value.lower() == "true"
        elif definition["required"] or value != default:
            sent[key] = value
    return sent


def test_redpanda_console_reads_a_connector_and_saves_its_form(kafka, worker, name, config):
    assert all(isinstance(worker.ask("GET", "/")[field], str) for field in ["version", "commit", "kafka_cluster_id"])
    worker.run_connector(name, config)
    listed = worker.ask("GET", "/connectors?expand=info&expand=status")[name]
    assert listed["info"]["type"] == listed["status"]["type"] == "sink"
    assert {"id": 0, "state": "RUNNING"}.items() < listed["status"]["tasks"][0].items()
    assert listed["status"]["connector"]["worker_id"] == f"127.0.0.1:{worker.port}"

    worker.ask("PUT", f"/connectors/{name}/config", redpanda_form(worker, listed["info"]["config"]))
    stored = stored_config(kafka, name)
    assert config.items() <= stored.items() and "" not in stored and "[hidden]" not in stored.values()


def test_each_connector_has_a_form_that_both_consoles_can_show(worker):
    def faulty(entries):
        return {entry["value"]["name"] for entry in entries if entry["value"]["errors"]}

    for plugin in worker.ask("GET", "/connector-plugins"):
        start = {"connector.class": plugin["class"], "name": ""}
        entries = validate(worker, start)
        for definition in filter(None, (entry["definition"] for entry in entries)):
            assert all(definition[field] in allowed for field, allowed in DEFINITION_VALUES.items()), definition
        sent = redpanda_form(worker, start)
        assert "[hidden]" not in sent.values() and "" not in sent, plugin
        # A required key that was missing is now empty, which may let the connector's own checks speak.
        defaults = {key for key, value in sent.items() if value != ""}
        assert faulty(validate(worker, sent)) & defaults <= faulty(entries), plugin
        if plugin["class"].endswith("MirrorSourceConnector"):
            # The console's backend reads this value as a string, without a check.
            values = {entry["value"]["name"]: entry["value"]["value"] for entry in entries}
            assert isinstance(values.get("security.protocol", ""), str)


def terraform_applies(worker, config):
    """Creates and updates a connector. Returns whether the update ends, and the next plan is empty."""
    path, changed = f"/connectors/{config['name']}", config | {"tasks.max": "2"}
    worker.ask("POST", "/connectors", {"name": config["name"], "config": config})
    worker.ask("PUT", f"{path}/config", changed)
    is_equal = worker.ask("GET", f"{path}/config") == worker.ask("GET", path)["config"] == changed
    worker.ask("DELETE", path)
    assert worker.send("GET", path)[0] == 404
    return is_equal


def test_terraform_needs_variables_or_shown_secrets(kafka, worker, name, folder, config):
    assert not terraform_applies(worker, config)
    assert terraform_applies(worker, config | {"a.password": "${env:PASSWORD}"})
    with Worker(folder / "worker", kafka, name, {"rest.show.secrets": "true"}) as showing:
        assert terraform_applies(showing, config)
        showing.put(name, config)
        assert "canary" not in json.dumps(showing.ask("GET", "/connectors?expand=info")) + showing.log()
