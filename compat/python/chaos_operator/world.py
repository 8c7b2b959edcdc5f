"""The state of one sequence: both clusters, their roles, and the model."""

import argparse
import random
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import Enum, auto

from restore import until

from . import load
from .claims import FalseClaim
from .cluster import PASSWORD, Cluster
from .model import COMPACTED, TOPICS, Acl, Model, Partition, Topic

PORTS_PER_CLUSTER = 7
COMPACTION = {
    "cleanup.policy": "compact",
    "segment.ms": "1000",
    "min.cleanable.dirty.ratio": "0.01",
    "delete.retention.ms": "3000",
}
LONG_RETENTION = "log.retention.hours=8760"
BROKER_DEFAULTS = [LONG_RETENTION, "log.roll.hours=1", "log.message.timestamp.after.max.ms=86400000"]


class Phase(Enum):
    """ALONE -mirror-> MIRRORING <-pause, resume-> PAUSED; both -promote, failover-> SPLIT -follow-> MIRRORING"""

    ALONE = auto()
    MIRRORING = auto()
    PAUSED = auto()
    SPLIT = auto()


@dataclass
class Backup:
    """A complete backup. It must have all of `before`, and nothing beyond `after`."""

    cluster: Cluster
    number: int
    before: Model
    after: Model


class World:
    def __init__(self, options: argparse.Namespace, seed: int) -> None:
        self.options = options
        self.random = random.Random(seed)
        self.primary = Cluster(options, "east", options.nodes, options.port)
        self.standby = Cluster(options, "west", options.nodes, options.port + PORTS_PER_CLUSTER)
        self.phase = Phase.ALONE
        self.model = Model()
        self.backups: list[Backup] = []
        # The standby may still have an earlier topic of these names.
        self.recreated: set[str] = set()
        self.steps: list[str] = []
        self.failures: list[str] = []

    def start(self) -> None:
        defaults = [setting for setting in BROKER_DEFAULTS if self.random.random() < 0.25]
        self.primary.configure(*defaults)
        self.say(f"east has {defaults or 'the same defaults as west'}")
        for cluster in (self.primary, self.standby):
            cluster.start_nodes(*cluster.ids)
            for user in ("app", cluster.mirror_user):
                cluster.run(f"users add {user}", f"{PASSWORD}\n")
            for rule in ("Read --topic *", "Describe --group * --cluster", "DescribeConfigs --topic * --cluster"):
                cluster.run(f"acls allow {cluster.mirror_user} --operation {rule}")
        for topic in TOPICS:
            self.create_topic(topic)
        self.model.acls = {Acl("app", "Write", topic) for topic in ("events", COMPACTED)}
        self.primary.set_acls(self.model.acls)
        self.restart_transfers()

    def restart_transfers(self) -> None:
        self.transfers = load.Transfers(self.primary, self.model)

    @contextmanager
    def changing_brokers(self) -> Iterator[None]:
        """Transfers without offsets, and then with a new producer. After a group's coordinator was gone, librdkafka
        2.16 waits ten minutes for its old handle of that broker before it sends a transaction's offsets."""
        self.transfers.moves_group = False
        with self.transfers.running():
            yield
        self.restart_transfers()

    def stop(self) -> None:
        vars(self).pop("transfers", None)
        self.primary.kill()
        self.standby.kill()

    def say(self, detail: str) -> None:
        print(f"       {detail}", flush=True)

    def fail(self, reason: str) -> None:
        self.failures.append(f"step {len(self.steps)}: {reason}")
        self.say(f"FAILED: {reason}")

    @contextmanager
    def continuing(self) -> Iterator[None]:
        """A false claim in here fails the sequence, but leaves the model right, so later steps can find more."""
        try:
            yield
        except FalseClaim as claim:
            self.fail(f"false claim: {claim}")

    def create_topic(self, name: str) -> None:
        configs = dict(COMPACTION) if name == COMPACTED else {}
        self.primary.run(f"topics create {name} --partitions 1 {config_flags(configs)}")
        found = until(f"topic {name}", lambda: self.primary.topic_configs(name))
        # Tiering has a check of its own, and replication throttles belong to one cluster.
        skipped = ("remote.", "local.", "leader.", "follower.")
        inherited = {key: value for key, value in found.items() if not key.startswith(skipped)}
        self.model.topics[name] = Topic([Partition()], configs, inherited)

    def write(self) -> None:
        """Adds a transaction, and a few records in each other partition. Only the key `hot` is ever written twice."""
        writes: list[load.Write] = []
        for place in self.model.partitions(["events", COMPACTED]):
            for key in (load.unique_value(), load.unique_value(), b"hot"):
                writes.append((place, key, load.unique_value()))
        load.write(self.primary, self.model, writes)
        self.transfers.transfer()


def config_flags(configs: dict[str, str]) -> str:
    return " ".join(f"--config {key}={value}" for key, value in configs.items())
