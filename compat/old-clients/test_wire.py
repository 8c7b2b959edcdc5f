"""Sends the request versions that Kafka 4 dropped to Barnabas and to Kafka 3.9, and compares the responses.

A scenario yields pairs of a label and a response. `differences.toml` lists the labels that are meant to differ.
"""

import contextlib
import gzip
import pathlib
import random
import re
import threading
import time
import tomllib

import pytest
import zstandard
from kafka.codec import lz4_encode, lz4_encode_old_kafka, snappy_encode

from batches import CODECS, OLD_CODECS, TIME, batch, message, parse
from harness.process import until
from servers import COMPACT, Node, entries
from wire import Connection

DIFFERENCES = tomllib.loads(pathlib.Path(__file__).with_name("differences.toml").read_text())["difference"]
SCENARIOS = []
scenario = SCENARIOS.append
APPEND_TIME = {"message.timestamp.type": "LogAppendTime"}


def damaged(data):
    return data[:-1] + bytes([data[-1] ^ 1])


def message_sets(magic):
    one = message(magic, b"x")
    wrapper = message(magic, gzip.compress(one), 1)
    gaps = message(magic, b"x", offset=7) + message(magic, b"y", offset=3)
    return {codec: batch(magic, codec) for codec in OLD_CODECS} | {
        "zstd": message(magic, zstandard.compress(one), 4),
        "unknown codec": message(magic, one, 6),
        "raw snappy": message(magic, snappy_encode(one, xerial_compatible=False), 2),
        "lz4 with the right header checksum": message(magic, lz4_encode(one), 3),
        "lz4 with the old header checksum": message(magic, lz4_encode_old_kafka(one), 3),
        "bad checksum": damaged(one),
        "bad inner checksum": message(magic, gzip.compress(damaged(one)), 1),
        "bad gzip": message(magic, b"not gzip", 1),
        "null wrapper": message(magic, None, 1),
        "empty wrapper": message(magic, gzip.compress(b""), 1),
        "nested wrapper": message(magic, gzip.compress(wrapper), 1),
        "other inner format": message(magic, gzip.compress(message(1 - magic, b"x")), 1),
        "two wrappers": wrapper + wrapper,
        "plain and wrapper": one + wrapper + one,
        "both formats": one + message(1 - magic, b"y"),
        "any offsets": gaps,
        "any inner offsets": message(magic, gzip.compress(gaps), 1),
        "cut off": one[:-1],
        "second cut off": one + one[:-1],
        "no timestamp": message(magic, b"x", time=-1),
        "append time flag": message(magic, b"x", 8),
    }


def produced(node, version, topic, records, **more):
    """The response and what was stored. Offsets are relative, so that one difference does not cause others."""
    end = node.list_offsets(1, topic, -1)["Offset"]
    response = node.produce(version, topic, records, **more)
    if isinstance(response, dict) and response["BaseOffset"] >= 0:
        response["BaseOffset"] -= end
    stored = parse(node.fetch(10, topic, end)["Records"] or b"")
    return response, [
        (magic, it.offset - end, it.timestamp, it.timestamp_type, it.key, it.value) for magic, it in stored
    ]


@scenario
def produce_formats(node):
    topic = node.create("formats")
    for version, magic in [(0, 0), (1, 0), (2, 0), (2, 1)]:
        for name, records in message_sets(magic).items():
            yield f"Produce v{version} format {magic} {name}", produced(node, version, topic, records)
    for version, magic in [(0, 1), (1, 1), (0, 2), (2, 2), (3, 0), (3, 1), (7, 1)]:
        yield f"Produce v{version} wrong format {magic}", produced(node, version, topic, batch(magic))
    others = {"empty": b"", "format 2 zstd": batch(2, "zstd"), "format 3": message(3, b"x" * 99)}
    for name, records in others.items():
        yield f"Produce v2 {name}", produced(node, 2, topic, records)


@scenario
def produce_rules(node):
    small = node.create("small", {"max.message.bytes": 300})
    configs = {"append-time": APPEND_TIME, "keyed": COMPACT, "recent": {"message.timestamp.before.max.ms": 1000}}
    configs |= {f"to-{codec}": {"compression.type": codec} for codec in ["uncompressed", "lz4", "zstd"]}
    topics = [node.create(topic, config) for topic, config in configs.items()]
    for version, magic in [(0, 0), (2, 1)]:
        label = f"Produce v{version}"
        for topic in topics:
            for codec in ["none", "gzip"]:
                yield f"{label} {topic} {codec}", produced(node, version, topic, batch(magic, codec))
        yield f"{label} too large", produced(node, version, small, message(magic, b"x" * 400))
        yield f"{label} too large in format 2", produced(node, version, small, message(magic, b"x" * 260))
        yield f"{label} too large together", produced(node, version, small, message(magic, b"x" * 150) * 3)
        yield f"{label} acks 2", produced(node, version, small, batch(magic), Acks=2)
        yield f"{label} denied", produced(node, version, small, batch(magic), user="guest")
        yield f"{label} unknown topic", node.produce(version, "unknown", batch(magic))
        yield f"{label} internal topic", node.produce(version, "__consumer_offsets", batch(magic))
        for name, records in {"good": batch(magic), "bad": damaged(batch(magic))}.items():
            with contextlib.closing(Connection(node.port)) as connection:
                data = [{"Name": "to-lz4", "PartitionData": [{"Records": records}]}]
                connection.send("Produce", version, Acks=0, TopicData=data)
                yield f"{label} acks 0 {name}", connection.call("Heartbeat", 0, GroupId="none", MemberId="none")


@scenario
def large_requests(node):
    for version, magic in [(0, 0), (2, 1)]:
        for count, size in [(1, 6_000_000), (60, 100_000)]:
            topic = node.create(f"large-{version}-{count}", {"max.message.bytes": 1 << 24})
            value = random.Random(0).randbytes(size)
            yield f"Produce {topic}", node.produce(version, topic, message(magic, value) * count)
            yield f"read {topic}", sum(record.value == value for record in node.read(topic))
            last = parse(node.fetch(version, topic, count - 1, 1 << 24)["Records"])
            yield f"Fetch {topic}", [record.value == value for _, record in last]


@scenario
def fetch_formats(node):
    configs = {"stamped": APPEND_TIME, "zstd-topic": {"compression.type": "zstd"}, "later-zstd": {}}
    for topic, config in configs.items():
        node.append(node.create(topic, config), batch(2, "gzip"))
    node.append("later-zstd", batch(2, "zstd"))
    for codec in CODECS:
        node.append(node.create(codec), batch(2, codec))
    node.write_transactions(node.create("transactions"))
    for version in range(4):
        label = f"Fetch v{version}"
        for topic in [*CODECS, *configs, "transactions", "unknown"]:
            yield f"{label} {topic}", node.fetch(version, topic)
        for offset in [-1, 1, 3, 4]:
            yield f"{label} from {offset}", node.fetch(version, "none", offset)
        yield f"{label} inside gzip", node.fetch(version, "gzip", 1)
        yield f"{label} last marker", node.fetch(version, "transactions", 5)
        yield f"{label} only a marker fits", node.fetch(version, "transactions", 1, 100)
        yield f"{label} denied", node.fetch(version, "none", user="guest")


@scenario
def fetch_limits(node):
    topics = [node.create("first"), node.create("second")]
    for topic in topics * 2:
        node.append(topic, batch(2, pairs=[(None, b"x" * 1000)]))
    both = [{"Topic": topic, "Partitions": [{"PartitionMaxBytes": 9999}]} for topic in reversed(topics)]
    for version in range(4):
        for limit in [0, 5, 20, 500, 1500]:
            response = node.fetch(version, "first", 0, limit)
            # Before v3, a part of a message tells the client to raise its limit.
            has_bytes = isinstance(response, dict) and bool(response["Records"])
            yield f"Fetch v{version} limit {limit}", (response, has_bytes)
        topic = node.create(f"wait-{version}")
        writer = threading.Timer(0.3, node.append, [topic, batch(2)])
        writer.start()
        yield f"Fetch v{version} waits", node.fetch(version, topic, MinBytes=1, MaxWaitMs=20000)
        writer.join()
    for limit in [0, 1500, 9999]:
        yield f"Fetch v3 total limit {limit}", node.call("Fetch", 3, Topics=both, MaxBytes=limit)


@scenario
def list_offsets(node):
    node.create("empty")
    node.create("segments", {"segment.bytes": 1 << 20})
    times = {"latest": -1, "earliest": -2, "-3": -3, "zero": 0, "a record's time": TIME + 1, "future": TIME * 2}
    for _ in range(3):
        # Version 0 searches the modification times of the segments, and not the timestamps of the records.
        time.sleep(0.1)
        times["between"] = int(time.time() * 1000)
        time.sleep(0.1)
        node.append("segments", batch(2, pairs=[(None, b"x" * 300_000)] * 2))
    for topic in ["segments", "empty"]:
        for name, timestamp in times.items():
            for count in [1, 10]:
                yield f"ListOffsets {topic} {name}, {count}", node.list_offsets(0, topic, timestamp, count)
    for count in [-1, 0, 2]:
        yield f"ListOffsets count {count}", node.list_offsets(0, "segments", -1, count)
    node.call("DeleteRecords", 0, Topics=[{"Name": "segments", "Partitions": [{"Offset": 1}]}], TimeoutMs=9000)
    for timestamp in [-1, -2]:
        yield f"ListOffsets trimmed {timestamp}", node.list_offsets(0, "segments", timestamp, 10)
    yield "ListOffsets unknown", node.list_offsets(0, "unknown", -1)
    yield "ListOffsets denied", node.list_offsets(0, "empty", -1, user="guest")
    twice = [{"Name": "segments", "Partitions": [{"Timestamp": -1}, {"Timestamp": -2}]}]
    yield "ListOffsets twice", node.call("ListOffsets", 0, ReplicaId=-1, Topics=twice)
    for version in [0, 1]:
        for topic, epoch in [("segments", 0), ("segments", 5), ("segments", -1), ("unknown", 0)]:
            topics = [{"Topic": topic, "Partitions": [{"LeaderEpoch": epoch}]}]
            label = f"OffsetForLeaderEpoch v{version} {topic} {epoch}"
            yield label, node.call("OffsetForLeaderEpoch", version, Topics=topics)


@scenario
def commits(node):
    def commit(version, group, topic="commits", partition=None, **more):
        partitions = [{"CommittedOffset": 5, "CommittedMetadata": "note", **(partition or {})}]
        body = {"GroupId": group, "MemberId": "", "Topics": [{"Name": topic, "Partitions": partitions}], **more}
        return node.call("OffsetCommit", version, **body), node.committed(group, topic)

    node.create("commits")
    protocols = [{"Name": "range", "Metadata": b""}]
    join = {"SessionTimeoutMs": 60000, "MemberId": "", "ProtocolType": "test", "Protocols": protocols}
    member = node.call("JoinGroup", 0, GroupId="active", **join)["MemberId"]
    node.call("SyncGroup", 0, GroupId="active", GenerationId=1, MemberId=member, Assignments=[])
    for version in [0, 1]:
        label = f"OffsetCommit v{version}"
        yield f"{label} simple", commit(version, f"simple-{version}")
        yield f"{label} unknown topic", commit(version, "other", "unknown")
        yield f"{label} denied", commit(version, "other", user="guest")
        yield f"{label} no member", commit(version, "active")
        yield f"{label} long metadata", commit(version, "other", partition={"CommittedMetadata": "x" * 5000})
    yield "OffsetCommit v1 null metadata", commit(1, "null", partition={"CommittedMetadata": None})
    for timestamp in [0, TIME, TIME * 2]:
        yield f"OffsetCommit v1 at {timestamp}", commit(1, f"at-{timestamp}", partition={"CommitTimestamp": timestamp})
    for generation in [9, 1]:
        response = commit(1, "active", MemberId=member, GenerationIdOrMemberEpoch=generation)
        yield f"OffsetCommit v1 generation {generation}", response
    yield "OffsetFetch v0 committed", node.committed("simple-1", "commits", 0)
    yield "OffsetFetch v0 nothing", node.committed("none", "commits", 0)
    yield "OffsetFetch v0 denied", node.committed("simple-1", "commits", 0, user="guest")


@scenario
def topics(node):
    for version in [0, 1]:
        good = {"Name": f"new-{version}", "NumPartitions": 2, "ReplicationFactor": 1, "Assignments": [], "Configs": []}
        defaults = {"NumPartitions": -1, "ReplicationFactor": -1}
        cases = {
            "replicas": {"ReplicationFactor": 3},
            "partitions": {"NumPartitions": 0},
            "config": {"Configs": entries({"unknown": 1})},
            "name": {"Name": "a b"},
            "good": {},
            "again": {},
            "defaults": {"Name": f"defaults-{version}", **defaults},
            "assigned": {"Name": f"assigned-{version}", "Assignments": [{"BrokerIds": [1]}], **defaults},
            "format": {"Name": f"format-{version}", "Configs": entries({"message.format.version": "0.10.0"})},
        }
        for name, change in cases.items():
            yield f"CreateTopics v{version} {name}", node.call("CreateTopics", version, Topics=[good | change])
        yield f"CreateTopics v{version} denied", node.call("CreateTopics", version, "guest", Topics=[good])
    yield "CreateTopics validate", node.call("CreateTopics", 1, Topics=[good | {"Name": "dry"}], validateOnly=True)
    for topic, user in [("new-0", "guest"), ("new-0", "admin"), ("dry", "admin")]:
        yield f"DeleteTopics {topic} {user}", node.call("DeleteTopics", 0, user, TopicNames=[topic], TimeoutMs=30000)


@scenario
def configs(node):
    node.create("configured", {"segment.ms": 99999, "cleanup.policy": "delete"})
    default = {"ResourceType": 4, "ResourceName": "", "Configs": entries({"log.roll.jitter.ms": 5})}
    node.call("IncrementalAlterConfigs", 0, Resources=[default])
    until("the default", lambda: node.configs("configured")["segment.jitter.ms"] == "5")
    resources = {
        (2, "configured"): ["segment.ms", "cleanup.policy", "retention.ms", "retention.bytes", "segment.jitter.ms"],
        (2, "unknown"): ["segment.ms"],
        (4, "1"): ["log.retention.ms", "log.retention.bytes", "log.roll.jitter.ms", "delegation.token.secret.key"],
        (4, ""): ["log.roll.jitter.ms"],
    }
    for (kind, name), keys in resources.items():
        for key in keys:
            resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": [key]}
            yield f"DescribeConfigs {name} {key}", node.call("DescribeConfigs", 0, Resources=[resource])
    yield "DescribeConfigs denied", node.call("DescribeConfigs", 0, "guest", Resources=[resource])


@scenario
def acls(node):
    anything = {"ResourceTypeFilter": 1, "PatternTypeFilter": 1, "Operation": 1, "PermissionType": 1}
    acl = {"ResourceType": 2, "ResourceName": "a", "Principal": "User:a", "Host": "*", "Operation": 3}
    acl |= {"PermissionType": 3}

    def wait_for(count):
        until("the ACLs", lambda: len(node.call("DescribeAcls", 1, **anything)["Resources"]) == count, 10)

    node.call("CreateAcls", 1, Creations=[acl | {"ResourcePatternType": 4}])
    creations = [acl, acl | {"ResourceName": "*"}, acl | {"ResourceName": ""}]
    for user in ["guest", "admin"]:
        yield f"CreateAcls {user}", node.call("CreateAcls", 0, user, Creations=creations)
    wait_for(3)
    filters = [(user, name) for user in ["guest", "admin"] for name in ["ab", "a", None]]
    for user, name in filters:
        yield f"DescribeAcls {user} {name}", node.call("DescribeAcls", 0, user, ResourceNameFilter=name, **anything)
    for user, name in filters:
        response = node.call("DeleteAcls", 0, user, Filters=[anything | {"ResourceNameFilter": name}])
        yield f"DeleteAcls {user} {name}", response
    wait_for(1)
    yield "the prefixed ACL stays", node.call("DescribeAcls", 1, **anything)


@scenario
def log_directories(node):
    node.append(node.create("sized"), batch(2))
    for user in ["guest", "admin"]:
        topics = [{"Topic": "sized", "Partitions": [0]}]
        yield f"DescribeLogDirs {user}", node.call("DescribeLogDirs", 0, user, Topics=topics)
        for name, topic in [("data", "sized"), ("missing", "sized"), ("data", "unknown")]:
            moves = [{"Path": str(node.folder / name), "Topics": [{"Name": topic, "Partitions": [0]}]}]
            yield f"AlterReplicaLogDirs {user} {name} {topic}", node.call("AlterReplicaLogDirs", 0, user, Dirs=moves)
        markers = [{"ProducerId": 999, "Topics": [{"Name": "sized", "PartitionIndexes": [0]}]}]
        yield f"WriteTxnMarkers {user}", node.call("WriteTxnMarkers", 0, user, Markers=markers)


@scenario
def tokens(node):
    for user in [None, "admin"]:
        token = node.call("CreateDelegationToken", 0, user, Renewers=[], MaxLifetimeMs=-1)
        yield f"CreateDelegationToken {user}", token
    until("the token", lambda: node.call("DescribeDelegationToken", 1, "admin")["Tokens"], 10)
    for user in [None, "guest", "admin"]:
        yield f"DescribeDelegationToken {user}", node.call("DescribeDelegationToken", 0, user)
        for api, period in [("Renew", {"RenewPeriodMs": 7_200_000}), ("Expire", {"ExpiryTimePeriodMs": -1})]:
            response = node.call(f"{api}DelegationToken", 0, user, Hmac=token["Hmac"], **period)
            yield f"{api}DelegationToken {user}", response


def show(value, name=""):
    """The text to compare. It leaves out the wording of errors, random ids, paths, and the order of resources."""
    if name == "ErrorMessage":
        return "_"
    if name in ("TokenId", "Hmac", "LogDir"):
        return str(bool(value))
    if name == "Records" and value is not None:
        value = [(magic, it.offset, it.timestamp, it.timestamp_type, it.key, it.value) for magic, it in parse(value)]
    if isinstance(value, dict):
        return "{" + " ".join(f"{key}={show(item, key)}" for key, item in value.items()) + "}"
    if isinstance(value, list | tuple):
        items = [show(item) for item in value]
        return "[" + " ".join(sorted(items) if name == "Resources" else items) + "]"
    if isinstance(value, bytes):
        return re.sub(r"(.+?)\1{8,}", lambda run: f"{run[1]}*{len(run[0]) // len(run[1])}", repr(value))
    if isinstance(value, int) and abs(hours := round((value / 1000 - time.time()) / 3600)) < 1000:
        return f"now+{hours}h"
    return str(value)


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("kafka"), "kafka") as node:
        node.wait_for_coordinator()
        yield node


def test_each_version_of_kafka_is_advertised(node, kafka):
    ours = {api["ApiKey"]: api for api in node.call("ApiVersions", 0)["ApiKeys"]}
    for api in kafka.call("ApiVersions", 0)["ApiKeys"]:
        assert ours[api["ApiKey"]]["MinVersion"] <= api["MinVersion"], api
        assert ours[api["ApiKey"]]["MaxVersion"] >= api["MaxVersion"], api


@pytest.mark.parametrize("requests", SCENARIOS)
def test_responses(node, kafka, subject, requests):
    problems = []
    for (label, theirs), (_, ours) in zip(requests(kafka), requests(node), strict=True):
        expected = show(theirs)
        for difference in DIFFERENCES:
            if subject == "barnabas" and re.fullmatch(difference["labels"], label):
                expected = re.sub(difference["kafka"], difference["barnabas"], expected)
        if not re.fullmatch(re.escape(expected).replace("…", ".*"), show(ours)):
            problems.append(f"{label}\n  kafka    {show(theirs)}\n  expected {expected}\n  barnabas {show(ours)}")
    if problems:
        pytest.fail("\n".join(problems), pytrace=False)
