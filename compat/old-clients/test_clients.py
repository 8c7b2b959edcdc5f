"""Old clients exchange records with current ones, commit, log in and administer topics."""

import sys
import time
import uuid

import confluent_kafka
import pytest

from batches import OLD_CODECS, THREE, TIME, batch
from clients import CLIENTS, HERE, PYKAFKA
from harness import install
from harness.process import Service, until
from servers import MECHANISMS, run

PAIRS = [*THREE, (b"empty", b""), (b"large", b"large" * 40_000)] + [(b"%d" % n, b"value" * n) for n in range(1, 200)]
each_client = pytest.mark.parametrize("client", CLIENTS.values(), ids=CLIENTS)


def each(argument, ability):
    cases = {f"{name}-{it}": (client, it) for name, client in CLIENTS.items() for it in getattr(client, ability)}
    return pytest.mark.parametrize(("client", argument), cases.values(), ids=cases)


@pytest.fixture
def group():
    return uuid.uuid4().hex


@pytest.fixture
def topic(node):
    return node.create(uuid.uuid4().hex, {"segment.ms": 123456789})


@pytest.fixture(scope="module")
def shared_topics(node):
    for codec in OLD_CODECS:
        node.create(codec)
        for _ in range(5):
            node.append(codec, batch(2, codec, PAIRS))
    node.write_transactions(node.create("transactions"))
    node.append("transactions", batch(2))
    node.create("compacted")
    for codec in ["none", "gzip", "none"]:
        node.append("compacted", batch(2, codec, [(f"{codec}-{n % 7 or n}".encode(), b"%d" % n) for n in range(99)]))
    node.compact("compacted")
    # This batch is within the default fetch limit of 1 MiB, but grows beyond it in formats 0 and 1.
    node.append(node.create("growing"), batch(2, pairs=[(None, b"%d" % n) for n in range(40_000)], has_headers=False))


@each("codec", "codecs")
def test_produce(node, subject, client, topic, codec):
    # Above 64 KiB, pykafka links its LZ4 blocks, which both brokers refuse.
    pairs = THREE if (client.program, codec) == (PYKAFKA, "lz4") else PAIRS
    start = time.time() * 1000
    client.produce(node, topic, codec, pairs)
    records = node.read(topic)
    assert [(record.offset, (record.key, record.value)) for record in records] == list(enumerate(pairs))
    for record in records:
        if client.has_timestamps:
            assert record.timestamp == TIME + record.offset
        elif subject == "barnabas":
            assert start <= record.timestamp <= time.time() * 1000
    assert node.stored_formats(topic) == {2}


@each("codec", "codecs")
def test_consume(node, shared_topics, client, group, codec):
    client.check_consume(node, codec, group, node.read(codec))


@each_client
@pytest.mark.parametrize("name", ["transactions", "compacted", "growing"])
def test_consume_special(node, subject, shared_topics, client, group, name):
    if (subject, name) == ("kafka", "compacted") and client in (CLIENTS["pykafka-as-0.10"], CLIENTS["kafka-node"]):
        pytest.skip("the client misreads a compressed message with gaps, which only Kafka sends")
    client.check_consume(node, name, group, node.read(name))


@each_client
def test_group_continues_from_its_commit(node, shared_topics, client, group):
    records = node.read("gzip")
    client.check_consume(node, "gzip", group, records[:50])
    client.check_consume(node, "gzip", group, records[50:])


@pytest.mark.parametrize("name", ["java-0.10.0.1", "java-0.10.2.2", "librdkafka-as-0.9", "pykafka", "kafka-node"])
def test_more_partitions_than_fit_into_a_response(node, group, name):
    node.tool("topics", "create", group, "--partitions", 12)
    producer = confluent_kafka.Producer({"bootstrap.servers": node.address})
    for number in range(120):
        producer.produce(group, b"x" * 100_000, str(number), partition=number % 12)
    assert producer.flush(60) == 0
    keys = [int(line.split("\t")[2]) for line in CLIENTS[name].run(node, "consume", group, group, 120)]
    assert sorted(keys) == list(range(120))


@each("mechanism", "mechanisms")
def test_sasl(node, client, topic, group, mechanism):
    client.produce(node, topic, "none", THREE, mechanism)
    records = node.read(topic)
    assert [(record.key, record.value) for record in records] == THREE
    client.check_consume(node, topic, group, records, mechanism)


@each("command", "admin")
def test_admin(node, client, topic, command):
    match command:
        case "create":
            client.run(node, command, f"{topic}-new")
            node.wait_for_leader(f"{topic}-new")
        case "delete":
            client.run(node, command, topic)
            until("the deletion", lambda: not node.configs(topic))
        case "config":
            assert client.run(node, command, topic) == ["123456789"]
        case "acls":
            node.tool("acls", "allow", topic, "--producer", "--topic", topic)
            until("the ACL", lambda: f"User:{topic}" in client.run(node, command, topic), 20)
        case "log-dirs":
            assert client.run(node, command, topic) == [str(node.folder / "data")]


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_kcat_logs_in(node, topic, mechanism):
    """Debian 12's kcat has librdkafka 2.0.2, which repeats its nonce in SCRAM."""
    kcat = [install.debian("kcat", "usr/bin/kcat"), "-b", f"127.0.0.1:{node.sasl_port}", "-t", topic]
    kcat += ["-Xsecurity.protocol=SASL_PLAINTEXT", f"-Xsasl.mechanism={mechanism}", "-Xsasl.username=admin"]
    run(*kcat, "-Xsasl.password=secret", "-P", stdin="one\n")
    assert run(*kcat, "-Xsasl.password=secret", "-C", "-e") == "one\n"
    with pytest.raises(AssertionError, match="SASL authentication error"):
        run(*kcat, "-Xsasl.password=wrong", "-C", "-e")


def test_faust_restores_its_table(node, tmp_path):
    class Faust(Service):
        def command(self):
            return ["env", f"ADDRESS={node.address}", sys.executable, HERE / "faust_program.py", "worker"]

        def is_ready(self):
            return True

    node.create("words")
    for total in [3, 6]:
        node.append("words", batch(2, pairs=[(None, b"word")] * 3))
        with Faust(tmp_path) as worker:
            until("the commit", lambda total=total: node.committed("faust", "words")["CommittedOffset"] == total)
            worker.stop()
        # Faust may count a word again after a restart, also with Kafka. The counts must not start again.
        counts = [int(record.value) for record in node.read("faust-counts-changelog")]
        assert counts == list(range(1, max(total, len(counts)) + 1))
