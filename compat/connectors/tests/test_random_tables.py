"""Random tables go through a source of changes and a JDBC sink, which creates the copies. Both ends must be equal.

`SEEDS=100-120 pytest tests/test_random_tables.py -k postgres-mariadb` tries other seeds.
"""

import itertools
import os
import random
import re

import pytest

from generators.tables import tables
from harness.process import until
from systems.sql import DEBEZIUM_SINK, SINK, Database

FIRST, _, LAST = os.environ.get("SEEDS", "1-5").partition("-")
SEEDS = range(int(FIRST), int(LAST or FIRST) + 1)
# CI runs one seed on the servers of Debian.
SERVERS = ["postgres", "mariadb", "mysql"]
CASES = [
    pytest.param(*pair, seed, marks=[pytest.mark.full] if seed != SEEDS[0] or {"mysql", "sqlite"} & {*pair} else [])
    for pair in itertools.product(SERVERS, [*SERVERS, "sqlite"])
    for seed in SEEDS
]

# These have found faults: an infinite date and the time 24:00 as ISO text, and a default with a backslash.
FOUND = [("postgres", "postgres", 11), ("postgres", "mariadb", 7)]
CASES += [pytest.param(*case, marks=pytest.mark.full) for case in FOUND if "SEEDS" not in os.environ]


def source_config(dice, database, kafka, name):
    if database.kind == "postgresql":
        config = database.server.changes(name) | {"key.converter.schemas.enable": True}
        config["time.precision.mode"] = dice.choice(["adaptive", "adaptive", "microseconds", "isostring"])
        return config | {"value.converter.schemas.enable": True}
    connector = "MariaDbConnector" if "MariaDB" in database.sql("select version()")[0][0] else "MySqlConnector"
    config = database.server.source(name, kafka.bootstrap, connector) | {"database.include.list": name}
    # The first would move the years below 100 to our time. Without the second, the task warns of nulls that it loses.
    config |= {"enable.time.adjuster": False, "value.converter.replace.null.with.default": False}
    config |= {"value.converter": "org.apache.kafka.connect.json.JsonConverter"}
    return config | {"bigint.unsigned.handling.mode": "precise"}


def confluent_config(copy, topics, names):
    """The topic's name has lost the table's special characters, so a mapping gives them back."""
    config = copy.config(SINK) | {"topics": ",".join(topics), "auto.create": True, "auto.evolve": True}
    config["topics.to.tables.mapping"] = ",".join(map(":".join, zip(topics, names, strict=True)))
    config |= {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": True}
    config |= {"transforms": "row", "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState"}
    config |= {"transforms.row.delete.tombstone.handling.mode": "tombstone"}
    config |= {"value.converter": "org.apache.kafka.connect.json.JsonConverter"}
    return config | {f"{part}replace.null.with.default": False for part in ["", "value.converter.", "transforms.row."]}


def debezium_config(copy, topics, _):
    config = copy.config(DEBEZIUM_SINK) | {"topics": ",".join(topics), "collection.name.format": "${source.table}"}
    config |= {"insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": True}
    config |= {"value.converter": "org.apache.kafka.connect.json.JsonConverter"}
    config |= {"value.converter.replace.null.with.default": False}
    return config | {"schema.evolution": "basic", "quote.identifiers": True}


@pytest.mark.parametrize(
    "sink_config", [debezium_config, pytest.param(confluent_config, marks=pytest.mark.full)], ids=lambda it: it.__name__
)
@pytest.mark.parametrize(("source", "sink", "seed"), CASES)
def test_the_copy_is_equal(request, source, sink, seed, sink_config, folder, kafka, worker, name):
    dice = random.Random(f"{source} {sink} {seed}")
    original = Database(request.getfixturevalue(source), name)
    copy = Database(folder if sink == "sqlite" else request.getfixturevalue(sink), f"{name}_copy")
    made = tables(dice, original, copy, 4)
    namespace = "public" if original.kind == "postgresql" else name
    topics = [f"{name}.{namespace}.{re.sub('[^a-zA-Z0-9_-]', '_', table.name)}" for table in made]
    for table, topic in zip(made, topics, strict=True):
        table.fill()
        kafka.create(topic)
    worker.put(name, source_config(dice, original, kafka, name) | {"poll.interval.ms": 50})
    worker.put(f"{name}-sink", sink_config(copy, topics, [table.name for table in made]))

    def has_reached(stage):
        failures = [job["trace"] for it in [name, f"{name}-sink"] for job in worker.jobs(it) if job.get("trace")]
        assert not failures, failures[0]
        return all(table.stage(copy) == stage for table in made)

    def assert_equal(stage):
        for table in made:
            table.mark(stage)
        until(f"the copies to reach the stage {stage}", lambda: has_reached(stage))
        differences = [line for table in made for line in table.differences(copy)]
        assert not differences, "\n".join(differences)

    until("the snapshot", lambda: has_reached(0))
    assert_equal(1)
    for table in made:
        table.change()
    assert_equal(2)
