"""A secured cluster: its processes, its commands, and what the independent client sees of it."""

import argparse
import os
import subprocess
import time
from contextlib import closing
from functools import cached_property
from typing import Any

import restore
from confluent_kafka import OFFSET_BEGINNING, KafkaError, Message, TopicPartition
from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
)

from .model import GROUP, TOPICS, Acl, Logs, Place, Record

PASSWORD = "operator-secret"
TIMEOUT_SECONDS = 60
SETTINGS = [
    "auto.create.topics.enable=false",
    "barnabas.schema.registry.listener=",
    "barnabas.backup.retention.ms=3600000",
    "barnabas.balancer.join.delay.ms=0",
]


class Cluster(restore.Cluster):
    def __init__(self, options: argparse.Namespace, name: str, nodes: int, port: int) -> None:
        self.name = name
        super().__init__(options, name, nodes, port)
        self.configure(*SETTINGS, f"barnabas.remote.url=file://{options.folder}/tiered/{name}")
        (options.folder / "tiered" / name).mkdir(parents=True)
        # ACLs are copied in both directions, so each cluster has its own user for the mirror that reads it.
        self.mirror_user = f"mirror-{name}"
        login = (self.folder / "admin.properties").read_text().replace('"admin"', f'"{self.mirror_user}"')
        (self.folder / "mirror.properties").write_text(login.replace(self.admin_password, PASSWORD))
        self.source_config = f"--source-config {self.folder}/mirror.properties"
        self.address = self.client({})["bootstrap.servers"]

    def configure(self, *settings: str) -> None:
        for node in self.ids:
            with self.file(node).open("a") as file:
                file.write("\n".join([*settings, ""]))

    def attempt(self, line: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command that may refuse, and adds it to the sequence's `commands.log`."""
        environment = {**os.environ, "BARNABAS_COMMAND_CONFIG": str(self.folder / "admin.properties")}
        command = [self.binary, *line.split()]
        done = subprocess.run(
            command, env=environment, input=stdin, capture_output=True, text=True, check=False, timeout=300
        )
        with (self.folder.parent / "commands.log").open("a") as log:
            log.write(f"{time.strftime('%T')} {self.name}$ {line}\n{done.stdout}{done.stderr}exit {done.returncode}\n")
        return done

    def run(self, line: str, stdin: str = "") -> str:
        done = self.attempt(line, stdin)
        if done.returncode != 0:
            raise RuntimeError(f"`{line}` fails on {self.name}: {done.stdout}{done.stderr}")
        return done.stdout

    def client(self, more: dict[str, Any], login: tuple[str, str] | None = None) -> dict[str, Any]:
        return super().client({"reconnect.backoff.max.ms": 500, **more}, login)

    @cached_property
    def admin_client(self) -> AdminClient:
        return AdminClient(self.client({}))

    def kill(self, *nodes: int) -> None:
        # The client would go on connecting to ports that a later cluster gets.
        vars(self).pop("admin_client", None)
        super().kill(*nodes)

    def start_nodes(self, *nodes: int) -> None:
        for node in nodes:
            self.start(node)
        # `cluster status` cannot tell, because it also fails for a mirror's problem.
        restore.until(f"start of {self.name}", self.is_in_sync)

    def is_in_sync(self) -> bool:
        self.check_processes()
        return set(self.admin_client.list_topics(timeout=5).brokers) == set(self.processes) and all(
            partition.leader >= 0 and len(partition.isrs) == len(partition.replicas)
            for partition in self.partitions().values()
        )

    def check_processes(self) -> None:
        for node, process in self.processes.items():
            assert process.poll() is None, f"node {node} of {self.name} has exited with {process.returncode}"

    def partitions(self) -> dict[Place, Any]:
        topics = self.admin_client.list_topics(timeout=TIMEOUT_SECONDS).topics
        return {(name, index): found for name, topic in topics.items() for index, found in topic.partitions.items()}

    def records(self, topics: list[str]) -> Logs:
        """What a new `read_committed` consumer gets. A topic that does not exist has no entry."""
        logs: Logs = {place: [] for place in self.partitions() if place[0] in topics}
        consumer = self.consumer("reader", {"enable.partition.eof": True, "fetch.wait.max.ms": 50})
        consumer.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in logs])
        unread = set(logs)
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while unread and time.monotonic() < deadline:
            for message in consumer.consume(1000, 0.05):
                place = (str(message.topic()), message.partition() or 0)
                if (error := message.error()) is None:
                    logs[place].append(record_of(message))
                elif error.code() == KafkaError._PARTITION_EOF:
                    unread.discard(place)
        consumer.close()
        assert not unread, f"{unread} cannot be read on {self.name}"
        return logs

    def topic_configs(self, topic: str) -> dict[str, str]:
        [future] = self.admin_client.describe_configs([ConfigResource(ResourceType.TOPIC, topic)]).values()
        return {key: entry.value for key, entry in future.result().items()}

    def group_offsets(self) -> dict[Place, int]:
        # librdkafka's admin client can crash in this request after the coordinator has moved.
        with closing(self.consumer(GROUP)) as consumer:
            offsets = consumer.committed([TopicPartition(topic, 0) for topic in TOPICS], TIMEOUT_SECONDS)
        return {(found.topic, found.partition): found.offset for found in offsets if found.offset >= 0}

    def acls(self) -> set[Acl]:
        """The ACLs of topics, except those of the mirrors' users."""
        every: Any = None
        query = AclBindingFilter(
            ResourceType.TOPIC, every, ResourcePatternType.ANY, every, every, AclOperation.ANY, AclPermissionType.ALLOW
        )
        return {
            Acl(binding.principal.removeprefix("User:"), binding.operation.name.title(), binding.name)
            for binding in self.admin_client.describe_acls(query).result()
            if not binding.principal.startswith("User:mirror-")
        }

    def set_acls(self, wanted: set[Acl]) -> None:
        present = self.acls()
        for acl in sorted(present ^ wanted):
            verb = "--add" if acl in wanted else "--remove --force"
            self.change_acl(f"{verb} --allow-principal User:{acl.user} --operation {acl.operation} --topic {acl.topic}")

    def change_acl(self, flags: str) -> None:
        self.run(f"kafka-acls --bootstrap-server {self.address} {flags}")

    def deny_mirror(self, is_denied: bool) -> None:
        verb = "--add" if is_denied else "--remove --force"
        self.change_acl(f"{verb} --deny-principal User:{self.mirror_user} --operation DescribeConfigs --topic *")


def record_of(message: Message) -> Record:
    offset = message.offset()
    assert offset is not None, f"a record of {message.topic()} has no offset"
    return Record(offset, message.timestamp()[1], message.key(), message.value())
