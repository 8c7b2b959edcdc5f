"""Compares a cluster with the model. Nothing here uses a command of Barnabas."""

import time
from collections.abc import Callable

from confluent_kafka import KafkaException

from .cluster import Cluster
from .model import TOPICS, Model

# Metadata and transaction markers reach the brokers after the response.
GRACE_SECONDS = 10


class FalseClaim(Exception):
    pass


def confirm(claim: str, check: Callable[[], object], seconds: int = GRACE_SECONDS) -> None:
    """Raises `FalseClaim` if the assertions of `check` still fail after `seconds`."""
    deadline = time.monotonic() + seconds
    while True:
        is_last = time.monotonic() >= deadline
        try:
            check()
            return
        except (AssertionError, KafkaException) as error:
            if is_last:
                raise FalseClaim(f"{claim}, but {error}") from error
        time.sleep(1)


def check_records(cluster: Cluster, model: Model, topics: list[str]) -> None:
    logs = cluster.records(topics)
    for place, partition in model.partitions(topics).items():
        assert place in logs, f"{cluster.name} has no partition {place}"
        partition.check(place, logs[place])


def check_configs(cluster: Cluster, topic: str, expected: dict[str, str]) -> None:
    found = cluster.topic_configs(topic)
    for key, value in expected.items():
        assert found.get(key) == value, f"{topic} has {key}={found.get(key)} instead of {value}"


def check_acls(cluster: Cluster, model: Model) -> None:
    found = cluster.acls()
    assert found >= model.acls, f"{cluster.name} lacks {sorted(model.acls - found)}"
    assert found <= model.acls, f"{cluster.name} still has {sorted(found - model.acls)}"


def check_topics(cluster: Cluster, model: Model, topics: list[str]) -> None:
    check_records(cluster, model, topics)
    for topic in topics:
        check_configs(cluster, topic, model.topics[topic].effective_configs())


def check_everything(cluster: Cluster, model: Model) -> None:
    check_topics(cluster, model, TOPICS)
    check_acls(cluster, model)
    offsets = cluster.group_offsets()
    for place, partition in model.partitions(TOPICS).items():
        expected = partition.group_offset
        assert expected in (None, offsets.get(place)), (
            f"the group is at {offsets.get(place)} of {place}, not {expected}"
        )
