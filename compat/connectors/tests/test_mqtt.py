"""The MQTT source and sink against Mosquitto."""

import random

import pytest

from harness.process import free_port, until
from harness.worker import BYTES, JSON, STRING
from systems.mosquitto import Mosquitto

PLAIN = {"key.converter": STRING, "value.converter": BYTES, "errors.retry.delay.max.ms": 300}
PAYLOADS = [b"", bytes(range(256)), "é中😀".encode(), "é中".encode("utf-16"), random.Random(1).randbytes(1 << 20)]


@pytest.fixture(scope="module")
def mosquitto(root, certificates):
    with Mosquitto(root / "mosquitto", certificates) as server:
        yield server


def source(server, name, more=None):
    own = {"mqtt.topics": f"{name}/#", "kafka.topic": name}
    connector = {"connector.class": "io.confluent.connect.mqtt.MqttSourceConnector"}
    return connector | PLAIN | server.settings() | own | (more or {})


def sink(server, name, more=None):
    own = {"connector.class": "io.confluent.connect.mqtt.MqttSinkConnector", "topics": name}
    return PLAIN | server.settings() | own | (more or {})


def subscribe(worker, server, name, config):
    """Starts a source, and waits for its subscription."""
    line = f"Sending SUBACK to barnabas-{name}-0"
    before = server.log().count(line)
    worker.put(name, config)
    until("the subscription", lambda: server.log().count(line) > before)


@pytest.mark.parametrize("qos", [pytest.param(0, marks=pytest.mark.full), pytest.param(1, marks=pytest.mark.full), 2])
def test_payloads_go_to_kafka_and_back(worker, kafka, mosquitto, name, qos):
    payloads = PAYLOADS + [b"%d" % number for number in range(50)]
    kafka.create(name)
    subscribe(worker, mosquitto, name, source(mosquitto, name, {"mqtt.qos": qos, "mqtt.topics": f"{name}/+"}))
    mosquitto.publish(f"{name}/é", payloads, 2)
    records = kafka.records(name, len(payloads))
    assert [record.value() for record in records] == payloads
    assert records[0].key().decode() == f"{name}/é"
    flags = [("mqtt.qos", b"%d" % qos), ("mqtt.retained", b"false"), ("mqtt.duplicate", b"false")]
    assert records[0].headers() == [("mqtt.message.id", b"1" if qos else b"0"), *flags]
    with mosquitto.subscription(name) as messages:
        worker.put(f"{name}-sink", sink(mosquitto, name, {"mqtt.qos": qos}))
        received = [messages.get(timeout=120) for _ in payloads]
    assert [(message.payload, message.qos) for message in received] == [(payload, qos) for payload in payloads]
    with mosquitto.subscription(name) as messages:
        assert messages.get(timeout=120).payload == payloads[-1], "the last message is retained"


def test_a_message_that_kafka_refuses_stays_in_the_session(worker, kafka, mosquitto, name):
    subscribe(worker, mosquitto, name, source(mosquitto, name, {"producer.override.max.request.size": 2000}))
    mosquitto.publish(f"{name}/a", [b"x" * 5000, b"next"])
    worker.failure(name)
    assert f"Received PUBACK from barnabas-{name}-0" not in mosquitto.log()
    worker.put(name, source(mosquitto, name))
    assert [record.value() for record in kafka.records(name, 2)] == [b"x" * 5000, b"next"]
    until("both acknowledgements", lambda: mosquitto.log().count(f"Received PUBACK from barnabas-{name}-0") == 2)


@pytest.mark.parametrize("keys", [{}, {"mqtt.clean.session.enabled": False}])
def test_a_deleted_source_ends_its_session_unless_that_was_chosen(worker, kafka, mosquitto, name, keys):
    subscribe(worker, mosquitto, name, source(mosquitto, name, keys))
    mosquitto.publish(f"{name}/a", [b"first"])
    kafka.records(name, 1)
    worker.ask("DELETE", f"/connectors/{name}")
    mosquitto.publish(f"{name}/a", [b"queued"])
    subscribe(worker, mosquitto, name, source(mosquitto, name, keys))
    mosquitto.publish(f"{name}/a", [b"last"])
    expected = [b"first", b"queued", b"last"] if keys else [b"first", b"last"]
    assert [record.value() for record in kafka.records(name, len(expected))] == expected
    assert not worker.complaints(name)


def test_a_lost_session_is_told(worker, kafka, folder, name):
    with Mosquitto(folder) as server:
        subscribe(worker, server, name, source(server, name))
        server.save()
        server.kill()
        server.start()
        server.publish(f"{name}/a", [b"kept"])
        kafka.records(name, 1)
        assert f"barnabas-{name}-0 was disconnected" not in worker.log()
        server.kill()
        (folder / "mosquitto.db").unlink()
        server.start()
        worker.warning(name, "The server has lost the session")


@pytest.mark.full
def test_a_paused_source_keeps_its_connection(worker, kafka, mosquitto, name):
    subscribe(worker, mosquitto, name, source(mosquitto, name, {"mqtt.keepalive.interval.seconds": 2}))
    worker.ask("PUT", f"/connectors/{name}/pause")
    until("the pause", lambda: [job["state"] for job in worker.jobs(name)] == ["PAUSED"] * 2)
    mosquitto.publish(f"{name}/a", [PAYLOADS[-1]] * 8)
    ping = f"Received PINGREQ from barnabas-{name}-0"
    before = mosquitto.log().count(ping)
    until("three keep-alive intervals", lambda: mosquitto.log().count(ping) >= before + 6)
    worker.ask("PUT", f"/connectors/{name}/resume")
    assert len(kafka.records(name, 8)) == 8
    assert mosquitto.log().count(f" as barnabas-{name}-0 ") == 1


@pytest.mark.full
def test_a_removed_filter_is_unsubscribed(worker, kafka, mosquitto, name):
    subscribe(worker, mosquitto, name, source(mosquitto, name, {"mqtt.topics": f"{name}/old,{name}/kept"}))
    until("the offset", lambda: worker.ask("GET", f"/connectors/{name}/offsets")["offsets"])
    subscribe(worker, mosquitto, name, source(mosquitto, name, {"mqtt.topics": f"{name}/kept"}))
    mosquitto.publish(f"{name}/old", [b"old"])
    mosquitto.publish(f"{name}/kept", [b"kept"])
    assert [record.value() for record in kafka.records(name, 1)] == [b"kept"]


def test_tls_with_a_client_certificate_on_the_second_uri(worker, kafka, mosquitto, certificates, folder, name):
    (folder / "client.pem").write_text(certificates.client_key.read_text() + certificates.client.read_text())
    tls = {
        "mqtt.server.uri": f"tcp://127.0.0.1:{free_port()},ssl://localhost:{mosquitto.tls_port}",
        "mqtt.ssl.trust.store.path": certificates.authority,
        "mqtt.ssl.key.store.path": folder / "client.pem",
    }
    mosquitto.publish(f"{name}/a", [b"kept"], retain=True)
    worker.put(name, source(mosquitto, name, tls))
    assert ("mqtt.retained", b"true") in kafka.records(name, 1)[0].headers()


@pytest.mark.full
def test_a_wrong_password_or_certificate_is_told(worker, mosquitto, certificates, name):
    worker.put(name, source(mosquitto, name, {"mqtt.password": "not-the-secret"}))
    assert "refuses the credentials" in worker.failure(name)
    tls = {"mqtt.server.uri": f"ssl://localhost:{mosquitto.tls_port}", "mqtt.ssl.trust.store.path": certificates.client}
    worker.put(f"{name}-tls", source(mosquitto, name, tls))
    assert "the peer's certificate" in worker.failure(f"{name}-tls")
    assert "not-the-secret" not in worker.log()


@pytest.mark.full
def test_a_value_that_is_not_bytes_becomes_a_dead_letter(worker, kafka, mosquitto, name):
    kafka.produce(name, [(None, '"first"'), (None, "{}"), (None, '"last"')])
    more = {"value.converter": JSON, "value.converter.schemas.enable": False, "errors.tolerance": "all"}
    more |= {"errors.deadletterqueue.topic.name": f"{name}-dead", "errors.deadletterqueue.topic.replication.factor": 1}
    with mosquitto.subscription(name) as messages:
        worker.put(name, sink(mosquitto, name, more))
        assert [messages.get(timeout=120).payload for _ in range(2)] == [b"first", b"last"]
    assert [record.value() for record in kafka.records(f"{name}-dead", 1)] == [b"{}"]


def test_the_connection_test_checks_the_password(worker, mosquitto, name):
    assert not worker.connection_failure(source(mosquitto, name))
    assert "mqtt.password" in worker.connection_failure(sink(mosquitto, name, {"mqtt.password": "wrong-one"}))


def stored_filters(worker, name):
    offsets = worker.ask("GET", f"/connectors/{name}/offsets")["offsets"]
    return [it["offset"]["topics"] for it in sorted(offsets, key=lambda it: it["partition"]["client.id"])]


def stop(worker, name):
    worker.ask("PUT", f"/connectors/{name}/stop")
    until("the stop", lambda: len(worker.jobs(name)) == 1)


@pytest.mark.parametrize("grows_again", [False, pytest.param(True, marks=pytest.mark.full)])
def test_the_sessions_of_removed_tasks_are_drained(worker, kafka, mosquitto, name, grows_again):
    filters = f"{name}/a,{name}/b,$share/g/{name}/c"
    config = source(mosquitto, name, {"mqtt.topics": filters})
    worker.put(name, config | {"tasks.max": 3})
    until("the subscriptions", lambda: len(stored_filters(worker, name)) == 3)
    stop(worker, name)
    payloads = [b"%d" % number for number in range(160)]
    mosquitto.publish(f"{name}/b", payloads[:50])
    mosquitto.publish(f"{name}/c", payloads[50:150])
    worker.put(name, config)
    worker.ask("PUT", f"/connectors/{name}/resume")
    until("the handover", lambda: stored_filters(worker, name) == [filters, "", ""], 30)
    mosquitto.publish(f"{name}/c", payloads[150:])
    assert sorted(record.value() for record in kafka.records(name, 160)) == sorted(payloads)
    if grows_again:
        until("the deletion", lambda: str(worker.ask("GET", f"/connectors/{name}/offsets")).count("clean") == 2)
        assert f"as barnabas-{name}-2 (p2, c1" in mosquitto.log()
        worker.put(name, config | {"tasks.max": 3})
        until("the new sessions", lambda: all(stored_filters(worker, name)))
    assert not any(job.get("warnings") for job in worker.jobs(name))


@pytest.mark.full
def test_a_filter_stays_until_its_new_task_has_subscribed(worker, kafka, folder, name):
    server = Mosquitto(folder)
    plain = (folder / "mosquitto.conf").read_text()
    (folder / "mosquitto.conf").write_text(plain + f"clientid_prefixes barnabas-{name}-0\n")
    with server:
        config = source(server, name, {"mqtt.topics": f"{name}/a,{name}/b"})
        subscribe(worker, server, name, config)
        until("the offset", lambda: stored_filters(worker, name))
        subscribe(worker, server, name, config | {"tasks.max": 2})
        worker.failure(name)
        with server.client(f"barnabas-{name}-0-publisher") as client:
            client.publish(f"{name}/b", b"1", 1).wait_for_publish(20)
        kafka.records(name, 1, seconds=20)
        server.save()
        server.kill()
        (folder / "mosquitto.conf").write_text(plain)
        server.start()
        until("the handover", lambda: stored_filters(worker, name) == [f"{name}/a", f"{name}/b"])


@pytest.mark.full
def test_two_sources_with_one_client_id_are_told(worker, mosquitto, name):
    for connector in [name, f"{name}-other"]:
        worker.put(connector, source(mosquitto, connector, {"mqtt.client.id": name}))
    worker.warning(name, "keeps closing the connections")
