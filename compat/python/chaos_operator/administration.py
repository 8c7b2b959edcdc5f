"""Steps of everyday administration, and outages. After each step, the primary is compared with the model."""

import json
import os
import signal
import time
from collections.abc import Callable

from confluent_kafka import TopicPartition
from restore import until

from . import load
from .claims import check_configs, confirm
from .cluster import Cluster
from .model import COMPACTED, GROUP, LEDGER, TOPICS, Acl, Partition, latest
from .world import PORTS_PER_CLUSTER, Phase, World, config_flags


def linger(is_done: Callable[[], bool], seconds: int) -> None:
    """Gives background work time to happen. No command has promised that it does."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline and not is_done():
        time.sleep(1)


def either_cluster(world: World) -> Cluster:
    return world.primary if world.phase == Phase.ALONE else world.random.choice([world.primary, world.standby])


def delete_records(world: World) -> None:
    cluster = either_cluster(world)
    topic = world.random.choice([*LEDGER, "events"])
    partition = world.model.topics[topic].partitions[0]
    offset = partition.end() // world.random.choice([1, 2])
    world.say(f"{topic} on {cluster.name}, before {offset}")
    file = cluster.folder / "deletion.json"
    file.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": offset}]}))
    with world.transfers.running():
        done = cluster.attempt(f"kafka-delete-records --bootstrap-server {cluster.address} --offset-json-file {file}")
    if cluster is world.primary:
        partition.delete_before(offset)

    def check() -> None:
        assert all(record.offset >= offset for record in cluster.records([topic])[topic, 0]), "records are left"

    # Like Kafka's, the tool exits with 0 and prints an error for each partition.
    if "low_watermark" in done.stdout:
        confirm(f"{topic} was deleted before {offset}", check)


def expire(world: World) -> None:
    """Lets retention empty a topic of the primary, or of a former primary that does not follow yet."""
    cluster = either_cluster(world) if world.phase == Phase.SPLIT else world.primary
    topic = world.random.choice([*LEDGER, "events"])
    world.say(f"{topic} on {cluster.name}")
    retention = cluster.topic_configs(topic)["retention.ms"]
    cluster.run(f"topics alter {topic} --config retention.ms=1000")
    linger(lambda: not any(cluster.records([topic]).values()), 10)
    cluster.run(f"topics alter {topic} --config retention.ms={retention}")
    if cluster is world.primary:
        for partition in world.model.topics[topic].partitions:
            partition.delete_before(partition.end())
    if (topic, 0) in world.standby.partitions():
        linger(lambda: world.standby.topic_configs(topic)["retention.ms"] != "1000", 20)


def compact(world: World) -> None:
    """Deletes the oldest keys, and writes until the primary has dropped their tombstones."""
    place = (COMPACTED, 0)
    keys = [key for key in latest(world.model.topics[COMPACTED].partitions[0].required) if key != b"hot"][:2]
    load.write(world.primary, world.model, [(place, key, None) for key in keys])

    def is_compacted() -> bool:
        world.write()
        return all(record.key not in keys for record in world.primary.records([COMPACTED])[place])

    linger(is_compacted, 20)


def recreate(world: World) -> None:
    topic = world.random.choice(["events", COMPACTED])
    world.say(topic)
    with world.transfers.running():
        world.primary.run(f"topics delete {topic}")
        world.create_topic(topic)
    world.recreated.add(topic)


def grow(world: World) -> None:
    topic = world.random.choice(["events", COMPACTED])
    world.say(topic)
    partitions = world.model.topics[topic].partitions
    with world.transfers.running():
        world.primary.run(f"topics alter {topic} --partitions {len(partitions) + 1}")
    partitions.append(Partition())


def configure(world: World) -> None:
    topic = world.random.choice(TOPICS)
    key = world.random.choice(["max.message.bytes", "message.timestamp.after.max.ms", "segment.bytes"])
    configs = {key: str(world.random.randrange(2_000_000, 9_000_000))}
    world.say(f"{topic} gets {configs}")
    with world.transfers.running():
        world.primary.run(f"topics alter {topic} {config_flags(configs)}")
    world.model.topics[topic].configs |= configs


def alter_copy(world: World) -> None:
    """Changes the standby by mistake. Whether or not that is refused, the later claims must hold."""
    change = world.random.choice(["--partitions 9", "--config retention.ms=1000", "--config cleanup.policy=compact"])
    world.say(change)
    world.standby.attempt(f"topics alter events {change}")


def tier(world: World) -> None:
    topic = world.random.choice([*LEDGER, "events"])
    world.say(topic)
    configs = {"remote.storage.enable": "true", "local.retention.ms": "1000", "segment.ms": "3000"}
    with world.transfers.running():
        world.primary.run(f"topics alter {topic} {config_flags(configs)}")
    confirm("`topics alter` exited with 0", lambda: check_configs(world.primary, topic, configs))
    world.model.topics[topic].configs["segment.ms"] = configs["segment.ms"]
    world.model.topics[topic].is_tiered = True


def commit(world: World) -> None:
    """Moves the group forwards or backwards."""
    partition = world.model.topics["events"].partitions[0]
    offset = int(partition.end() * world.random.random())
    consumer = world.primary.consumer(GROUP)
    until("commit", lambda: consumer.commit(offsets=[TopicPartition("events", 0, offset)], asynchronous=False))
    consumer.close()
    partition.group_offset = offset


def acl(world: World) -> None:
    world.model.acls ^= {Acl("alice", "Read", world.random.choice(["events", "*"]))}
    with world.transfers.running():
        world.primary.set_acls(world.model.acls)


def deny_mirror(world: World) -> None:
    """Takes a permission from the mirror's user until the next repair."""
    world.primary.deny_mirror(True)


def quota(world: World) -> None:
    """Limits all users except the one that checks the claims."""
    cluster = either_cluster(world)
    rate = world.random.choice([10_000, 1_000_000])
    world.say(f"{rate} bytes per second on {cluster.name}")
    for entity, limit in [("--entity-name admin", 10**9), ("--entity-default", rate)]:
        change = f"--alter --add-config consumer_byte_rate={limit},producer_byte_rate={limit}"
        cluster.run(f"configs --bootstrap-server {cluster.address} {change} --entity-type users {entity}")


def scale(world: World) -> None:
    """Adds a broker, or removes the one that was added."""
    cluster = either_cluster(world)
    added = set(cluster.processes) - set(cluster.ids)
    world.say(f"{cluster.name} {'loses' if added else 'gets'} a broker")
    with world.changing_brokers():
        if added:
            remove_broker(cluster, added.pop())
        else:
            add_broker(cluster, len(cluster.ids) + len(world.steps), world.options.setting)


def add_broker(cluster: Cluster, node: int, store_settings: list[str]) -> None:
    address = f"--host localhost --port {cluster.port + PORTS_PER_CLUSTER - 1}"
    files = f"--data {cluster.folder}/node-{node} --secrets {cluster.file(1)} --ca-key {cluster.folder}/ca.key"
    # Without its endpoint and its keys, a broker would turn to Amazon's servers.
    store = " ".join(f"--config {setting}" for setting in [*store_settings, "barnabas.console.listener="])
    cluster.run(f"broker add {cluster.file(node)} --id {node} {address} {files} {store} --no-start")
    cluster.start_nodes(node)
    cluster.run("cluster balance --timeout 2m")


def remove_broker(cluster: Cluster, node: int) -> None:
    def check() -> None:
        left = [place for place, partition in cluster.partitions().items() if node in partition.replicas]
        assert not left, f"broker {node} still has {left}"

    cluster.run(f"broker remove {node} --timeout 2m")
    confirm("`broker remove` exited with 0", check)
    cluster.kill(node)
    until("cluster without the broker", cluster.is_in_sync)


def outage(world: World) -> None:
    cluster = either_cluster(world)
    node = world.random.choice(sorted(cluster.processes))
    world.say(f"node {node} of {cluster.name}")
    with world.changing_brokers():
        time.sleep(world.random.random())
        cluster.kill(node)
        time.sleep(world.random.uniform(0, 4))
        cluster.start_nodes(node)


def bucket_outage(world: World) -> None:
    os.kill(world.options.store_pid, signal.SIGSTOP)
    try:
        with world.transfers.running():
            time.sleep(world.random.uniform(2, 8))
    finally:
        os.kill(world.options.store_pid, signal.SIGCONT)
