"""Mirrors a loaded source into three secured nodes while nodes of both are killed. Then it promotes, fails over and, with
Barnabas as the source, fails back, and compares every record. `cargo xtask interop cluster-mirror` runs it."""

import argparse
import itertools
import json
import os
import re
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import harness.process
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from harness.process import Process, secure_cluster

PLAIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
TOPICS = {
    "plain": "",
    "transactions": "",
    "compacted": "cleanup.policy=compact segment.ms=2000 min.cleanable.dirty.ratio=0.01",
    "trimmed": "",
    "emptied": "",
    "torn": "",
}
PARTITIONS = 2

Record = tuple[int, int, int, bytes | None, bytes | None]


def until(what: str, ask: Callable[[], Any], seconds: int = 120) -> Any:
    return harness.process.until(what, ask, seconds, interval=0.3, ignored=(RuntimeError, KafkaException))


class Cluster:
    """What both clusters share: processes, the tools, and clients."""

    def __init__(self, options: argparse.Namespace, name: str, login: dict[str, Any]) -> None:
        self.binary: str = options.binary
        self.folder: Path = options.folder / name
        self.login = login
        self.commands: dict[str, list[str]] = {}
        self.processes: dict[str, Process] = {}

    def start(self, *names: str) -> None:
        for name in names or self.commands:
            self.processes[name] = Process(self.commands[name], self.folder / f"{name}.log", cwd=self.folder)

    def kill(self, *names: str) -> None:
        for name in names or list(self.processes):
            self.processes.pop(name).kill_and_wait()

    def attempt(self, line: str) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "BARNABAS_COMMAND_CONFIG": str(self.folder / "admin.properties")}
        command = [self.binary, *line.split(), "--bootstrap-server", self.login["bootstrap.servers"]]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    def run(self, line: str) -> str:
        done = self.attempt(line)
        if done.returncode != 0:
            raise RuntimeError(f"{line}: {done.stdout}{done.stderr}")
        return done.stdout

    def refused(self, line: str, why: str) -> str:
        done = self.attempt(line)
        assert done.returncode == 1 and re.search(why, done.stderr), f"{line}: {done}"
        return done.stdout

    def producer(self, more: dict[str, Any] | None = None) -> Producer:
        return Producer({**self.login, "enable.idempotence": True, "linger.ms": 20, **(more or {})})

    def consumer(self, group: str) -> Consumer:
        settings = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
        return Consumer({**self.login, **settings, "enable.partition.eof": True, "session.timeout.ms": 10000})

    def write(self, topic: str, count: int, producer: Producer | None = None) -> None:
        if producer is None:
            producer = self.producer()
        errors: list[object] = []
        for number in range(count):
            producer.produce(topic, b"%d" % number, partition=0, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0 and errors == [None] * count, errors[:1]

    def read(self, topic: str, group: str = "reader") -> list[Record]:
        """The committed records from the group's offsets on. It commits nothing."""
        consumer = self.consumer(group)
        left = set(consumer.list_topics(topic, 30).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, partition) for partition in left])
        records = []
        while left:
            message = consumer.poll(60)
            assert message is not None, f"{topic} does not end"
            error = message.error()
            if error is None:
                place = (message.partition() or 0, message.offset() or 0)
                records.append((*place, message.timestamp()[1], message.key(), message.value()))
            elif error.code() == KafkaError._PARTITION_EOF:
                left.discard(message.partition())
        consumer.close()
        return sorted(records)

    def lag(self, mirror: str) -> dict[str, int | None]:
        topics = json.loads(self.run(f"mirror status {mirror} --json"))[0]["topics"]
        return {topic["topic"]: topic["lag_records"] for topic in topics}


def new_source(options: argparse.Namespace) -> Cluster:
    """One node with SASL and ACLs, with the same properties for all programs."""
    port = options.port + 8
    login = {"bootstrap.servers": f"127.0.0.1:{port}", "security.protocol": "SASL_PLAINTEXT", "log_level": 0}
    login |= {"sasl.mechanism": "PLAIN", "sasl.username": "admin", "sasl.password": "admin-secret"}
    source = Cluster(options, "source", login)
    source.folder.mkdir(parents=True)
    for user in ["admin", "mirror"]:
        (source.folder / f"{user}.properties").write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
            f'sasl.jaas.config={PLAIN_LOGIN} username="{user}" password="{user}-secret";\n'
        )
    users = 'username="admin" password="admin-secret" user_admin="admin-secret" user_mirror="mirror-secret"'
    lines = [
        f"log.dirs={source.folder}/data",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        f"listener.name.sasl_plaintext.plain.sasl.jaas.config={PLAIN_LOGIN} {users};",
        "super.users=User:admin;User:ANONYMOUS",
        "log.retention.ms=-1",
        "log.cleaner.backoff.ms=500",
        "group.initial.rebalance.delay.ms=0",
        "offsets.topic.num.partitions=1",
        "offsets.topic.replication.factor=1",
        "transaction.state.log.num.partitions=1",
        "transaction.state.log.replication.factor=1",
        "transaction.state.log.min.isr=1",
        "barnabas.console.listener=",
        "barnabas.schema.registry.listener=",
    ]
    java = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", options.class_path]
    if options.zookeeper:
        lines += [
            "broker.id=1",
            f"listeners=SASL_PLAINTEXT://127.0.0.1:{port},PLAINTEXT://127.0.0.1:{port + 2}",
            # The SASL client of Kafka 2.8 needs the Security Manager's API, which fails since Java 24.
            "inter.broker.listener.name=PLAINTEXT",
            f"zookeeper.connect=127.0.0.1:{port + 1}",
            "zookeeper.session.timeout.ms=6000",
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
        ]
        zookeeper = ["dataDir=zookeeper", f"clientPort={port + 1}", "clientPortAddress=127.0.0.1"]
        (source.folder / "zoo.cfg").write_text("\n".join([*zookeeper, "admin.enableServer=false"]))
        source.commands["zookeeper"] = [*java, "org.apache.zookeeper.server.ZooKeeperServerMain", "./zoo.cfg"]
    else:
        lines += [
            "node.id=1",
            "process.roles=broker,controller",
            f"listeners=SASL_PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1}",
            f"advertised.listeners=SASL_PLAINTEXT://127.0.0.1:{port}",
            "inter.broker.listener.name=SASL_PLAINTEXT",
            "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "controller.listener.names=CONTROLLER",
            f"controller.quorum.voters=1@127.0.0.1:{port + 1}",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ]
    file = source.folder / "server.properties"
    file.write_text("\n".join(lines))
    if options.class_path and not options.zookeeper:
        arguments = ["kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", str(file)]
        subprocess.run([*java, *arguments], capture_output=True, check=True)
    source.commands["node"] = [*([*java, "kafka.Kafka"] if options.class_path else [options.binary, "server"]), str(file)]
    return source


def new_destination(options: argparse.Namespace) -> Cluster:
    folder = options.folder / "destination"
    settings = [
        "log.cleaner.backoff.ms=500",
        "offsets.topic.num.partitions=3",
        "transaction.state.log.num.partitions=3",
        "barnabas.console.listener=",
        "barnabas.schema.registry.listener=",
        "barnabas.shards=2",
    ]
    destination = Cluster(options, "destination", secure_cluster(options.binary, folder, 3, options.port, settings))
    for node in (1, 2, 3):
        destination.commands[f"node-{node}"] = [options.binary, "server", f"{folder}/node-{node}.properties"]
    return destination


def prepare(source: Cluster) -> None:
    for topic, configs in TOPICS.items():
        flags = " ".join(f"--config {config}" for config in configs.split())
        source.run(f"topics create {topic} --partitions {PARTITIONS} {flags}")
    # The permissions that the manual names.
    for rule in [
        "mirror --operation Read --operation DescribeConfigs --topic *",
        "mirror --operation Describe --group *",
        "mirror --operation Describe --cluster",
        "alice --operation Read --topic plain",
        "bob --operation Read --topic plain",
    ]:
        source.run(f"kafka-acls --add --allow-principal User:{rule}")
    for topic in ["trimmed", "emptied"]:
        source.write(topic, 100)
    cuts = [{"topic": "trimmed", "partition": 0, "offset": 37}, {"topic": "emptied", "partition": 0, "offset": 100}]
    (source.folder / "cuts.json").write_text(json.dumps({"version": 1, "partitions": cuts}))
    trim(source)


def trim(source: Cluster) -> str:
    return source.run(f"kafka-delete-records --offset-json-file {source.folder}/cuts.json")


class Load:
    """An idempotent producer, a transactional one that aborts every third transaction, and a consumer that commits."""

    def __init__(self, source: Cluster) -> None:
        self.source = source
        self.consumed: set[tuple[int, int]] = set()
        self.has_ended = threading.Event()
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self.produce, self.transact, self.consume)]
        for thread in self.threads:
            thread.start()

    def end(self) -> None:
        self.has_ended.set()
        for thread in self.threads:
            thread.join()

    def produce(self) -> None:
        producer = self.source.producer({"compression.type": "lz4"})
        for number in itertools.takewhile(lambda _: not self.has_ended.wait(0.01), itertools.count()):
            producer.produce("plain", b"%d " % number * 50, partition=number % PARTITIONS)
            producer.produce("compacted", b"%d" % number, key=b"%d" % (number % 20))
            producer.poll(0)
        producer.flush()

    def transact(self) -> None:
        while not self.has_ended.is_set():
            producer = self.source.producer({"transactional.id": "writer"})
            try:
                producer.init_transactions(60)
                for number in itertools.takewhile(lambda _: not self.has_ended.wait(0.05), itertools.count()):
                    producer.begin_transaction()
                    for partition in range(PARTITIONS):
                        producer.produce("transactions", b"kept" if number % 3 else b"aborted", partition=partition)
                    producer.flush(60)
                    (producer.commit_transaction if number % 3 else producer.abort_transaction)(60)
            except KafkaException:
                continue

    def consume(self) -> None:
        consumer = self.source.consumer("workers")
        consumer.subscribe(["plain"])
        # It is slower than the producer, so that the group has a lag.
        while not self.has_ended.wait(0.2):
            for message in consumer.consume(10, 0.1):
                if message.error() is None:
                    self.consumed.add((message.partition() or 0, message.offset() or 0))
        ends = dict(sorted(self.consumed))
        offsets = [TopicPartition("plain", partition, offset + 1) for partition, offset in ends.items()]
        until("commit", lambda: consumer.commit(offsets=offsets, asynchronous=False))
        consumer.close()


def restart_source(source: Cluster, options: argparse.Namespace) -> None:
    # A broker cannot register while ZooKeeper has the session of its last process.
    time.sleep(12 if options.zookeeper else 0)
    source.start("node")
    # A kill can undo the deletions. Like Kafka's, the tool succeeds even if one partition is not ready.
    until("source", lambda: trim(source) and len(source.read("trimmed")) == 63 and not source.read("emptied"))


def disturb(source: Cluster, destination: Cluster, options: argparse.Namespace) -> None:
    end = time.monotonic() + options.seconds
    for step in itertools.count():
        if step > 2 and time.monotonic() > end:
            break
        node = f"node-{step % 3 + 1}"
        time.sleep(2)
        destination.kill(node)
        if step == 1:
            source.kill("node")
            restart_source(source, options)
        time.sleep(2)
        destination.start(node)
        until("healthy cluster", lambda: destination.run("cluster status"))
        print(f"{node} was killed, lag {destination.lag('old')}", flush=True)


def check_following(source: Cluster, destination: Cluster) -> None:
    source.run("topics create late --partitions 1")
    source.run("topics alter trimmed --partitions 3 --config max.message.bytes=2000000")
    source.run("kafka-acls --remove --force --allow-principal User:bob --operation Read --topic plain")
    source.write("late", 10)
    until("new topic", lambda: destination.lag("old").get("late") == 0 and len(destination.read("late")) == 10)
    described = "PartitionCount: 3.*max.message.bytes=2000000.*retention.ms=-1|PartitionCount: 3.*retention.ms=-1.*=2000000"
    until("new config", lambda: re.search(described, destination.run("topics describe trimmed")))
    until("new ACLs", lambda: re.findall("alice|bob", destination.run("kafka-acls --list --topic plain")) == ["alice"])
    errors: list[KafkaError | None] = []
    producer = destination.producer()
    producer.produce("plain", b"refused", on_delivery=lambda error, _: errors.append(error))
    producer.flush(30)
    assert [error and error.code() for error in errors] == [KafkaError.POLICY_VIOLATION], errors
    assert "mirror-secret" not in destination.run("mirror status --json")


def check_promotion(source: Cluster, destination: Cluster, load: Load) -> None:
    topics = [topic for topic in [*TOPICS, "late"] if topic != "torn"]
    promote = "mirror promote old " + " ".join(f"--topic {topic}" for topic in topics)
    destination.refused(f"{promote} --timeout 6s", "Nothing was promoted, because .*(still|open transaction)")
    load.end()
    print(destination.run(promote), end="")
    print(destination.run(f"mirror verify old --source-config {source.folder}/mirror.properties"), end="")
    for topic in topics:
        original, copy = source.read(topic), destination.read(topic)
        if topic == "compacted":
            assert {record[3]: record for record in original} == {record[3]: record for record in copy}
        else:
            assert original == copy, f"{topic} has {len(copy)} records instead of {len(original)}"
    assert {record[4] for record in destination.read("transactions")} == {b"kept"}
    rest = {record[:2] for record in destination.read("plain", "workers")}
    everything = {record[:2] for record in destination.read("plain")}
    assert rest and rest == everything - load.consumed, f"the group has {len(rest)} records left"
    destination.write("emptied", 1)
    assert [record[:2] for record in destination.read("emptied")] == [(0, 100)]
    commit(destination, "transactions", b"new")
    assert [record[4] for record in destination.read("transactions")].count(b"new") == 1
    print(f"promoted: {len(everything)} records of plain are equal, and the group has the {len(rest)} that it had left")


def commit(cluster: Cluster, topic: str, value: bytes) -> None:
    producer = cluster.producer({"transactional.id": "writer"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, value, partition=0)
    producer.commit_transaction(60)


def check_failover(source: Cluster, destination: Cluster, options: argparse.Namespace) -> None:
    commit(source, "torn", b"before")
    producer = source.producer({"transactional.id": "open"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("torn", b"open", partition=0)
    producer.flush(60)
    until("open transaction", lambda: "torn:0:3" in destination.run("kafka-get-offsets --topic torn"))
    destination.run("mirror pause old --topic torn")
    producer.commit_transaction(60)
    source.write("torn", 5)
    source.kill("node")
    ended = json.loads(destination.run("mirror failover old --all-topics --json"))
    torn = [(row["end_offset"], row["aborted_transactions"]) for row in ended["partitions"] if row["topic"] == "torn"]
    assert torn == [(3, 1), (0, 0)], torn
    commit(destination, "torn", b"after")
    until("commit", lambda: [record[4] for record in destination.read("torn")] == [b"before", b"after"], 20)
    print("failed over: the open transaction is aborted")
    if options.class_path:
        return
    restart_source(source, options)
    addresses = destination.login["bootstrap.servers"]
    login = f"--source-config {destination.folder}/admin.properties"
    source.run(f"mirror create back --source {addresses} {login} --config acls.include= --config topics.exclude=local")
    listed = source.refused(f"mirror follow back --all-topics {login}", "add --discard")
    assert re.search(r"torn +0 +3 +8 +not in the source", listed), listed
    source.run(f"mirror follow back --all-topics --discard {login}")
    until("copy", lambda: set(source.lag("back").values()) == {0})
    source.run("mirror promote back --all-topics")
    source.run(f"mirror verify back {login}")
    assert source.read("torn") == destination.read("torn")
    source.write("torn", 1)
    print("failed back: the old primary has discarded 6 offsets, and takes producers again")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--folder", type=Path, required=True)
    parser.add_argument("--port", type=int, required=True, help="the first of 12 free ports")
    parser.add_argument("--seconds", type=int, default=40)
    parser.add_argument("--class-path", default="", help="of Apache Kafka; without it, the source is Barnabas")
    parser.add_argument("--zookeeper", action="store_true")
    options = parser.parse_args()
    source, destination = new_source(options), new_destination(options)
    try:
        source.start()
        destination.start()
        # Kafka 2.8 answers requests before it has learned of its own broker.
        until("source", lambda: source.producer().list_topics(timeout=5).brokers)
        until("destination", lambda: destination.run("cluster status"))
        prepare(source)
        # These get the first producer ids, which the source has used too.
        destination.run("topics create local --partitions 1")
        early = destination.producer()
        destination.write("local", 1, early)
        commit(destination, "local", b"early")
        load = Load(source)
        settings = "--config replication.factor=3 --config refresh.interval.ms=1000"
        login = f"--source {source.login['bootstrap.servers']} --source-config {source.folder}/mirror.properties"
        print(destination.run(f"mirror create old {login} {settings}"), end="")
        disturb(source, destination, options)
        check_following(source, destination)
        check_promotion(source, destination, load)
        destination.write("trimmed", 100, early)
        assert len(destination.read("trimmed")) == 163
        check_failover(source, destination, options)
        print("mirror: passed")
    finally:
        source.kill()
        destination.kill()


if __name__ == "__main__":
    main()
