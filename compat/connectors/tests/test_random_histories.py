"""A table and its pipeline change at random, and the configs say nothing about losses. After ordinary changes, which
include rollbacks, late commits and crashes, the copy is equal and no status complains. After one further change of the
table that a pipeline may be unable to follow, the copy is equal, or a task has failed before a wrong row was written.
Where Kafka itself has lost or reordered records, a stop would only lose more, so a warning is enough.

`SEEDS=100-120 pytest tests/test_random_histories.py -k postgres-mariadb` tries other seeds.
"""

import itertools
import os
import random
import re

import pytest
from test_random_tables import (
    confluent_config,
    debezium_config,
    failures,
    has_read_all,
    polled_config,
    polling_source_config,
    source_config,
    topic_of,
)

from generators.histories import ChangingTable
from harness.process import until
from harness.worker import Worker
from systems.mysql import MariaDb
from systems.postgres import Postgres
from systems.sql import Database

FIRST, _, LAST = os.environ.get("SEEDS", "1-11").partition("-")
IN_CI = [("cdc", "postgres", "mariadb", 1), ("cdc", "mariadb", "postgres", 2), ("jdbc", "postgres", "mariadb", 1)]
SEEDS = range(int(FIRST), int(LAST or FIRST) + 1)
CASES = [
    pytest.param(*case, marks=[] if case in IN_CI else [pytest.mark.full])
    for case in itertools.product(["cdc", "jdbc"], ["postgres", "mariadb"], ["postgres", "mariadb", "sqlite"], SEEDS)
]


@pytest.fixture(scope="module")
def unusual_postgres(root):
    settings = {"timezone": "America/New_York", "datestyle": "SQL, DMY", "extra_float_digits": -5}
    settings |= {"bytea_output": "escape", "standard_conforming_strings": "off", "intervalstyle": "sql_standard"}
    with Postgres(root / "unusual-postgres", settings) as server:
        yield server


@pytest.fixture(scope="module")
def unusual_mariadb(root):
    options = ["--default-time-zone=+05:45", "--sql-mode=ANSI_QUOTES,NO_BACKSLASH_ESCAPES,PAD_CHAR_TO_FULL_LENGTH"]
    with MariaDb(root / "unusual-mariadb", [*options, "--binlog-row-metadata=FULL"]) as server:
        server.sql("set global sql_select_limit = 5")
        yield server


class Pipeline:
    def __init__(self, dice, kafka, worker, table, copy, name):
        self.dice, self.kafka, self.worker, self.table, self.copy = dice, kafka, worker, table, copy
        self.source, self.sink, self.stage = name, f"{name}-sink", 0
        self.topic = topic_of(table, name)
        self.partitions = dice.choice([1, 1, 3, 6])
        kafka.create(self.topic, self.partitions)
        config = (polling_source_config if table.is_polled else source_config)(dice, table.database, kafka, name)
        config |= {"status.update.interval.ms": 100} if "slot.name" in config else {}
        make_config = dice.choice([debezium_config, debezium_config, confluent_config])
        if table.is_polled:
            make_config = polled_config
        self.sink_config = make_config(copy, [self.topic], [table.name])
        self.sink_config["consumer.override.fetch.max.wait.ms"] = 50
        self.can_truncate = make_config is debezium_config and self.partitions == 1
        if self.can_truncate:
            config["skipped.operations"] = "none"
            self.sink_config["truncate.enabled"] = True
        worker.put(self.source, config | {"poll.interval.ms": 50})
        print(f"{make_config.__name__}, {self.partitions} partitions: {table.definition}")
        self.change_tasks()

    def change_tasks(self):
        self.worker.put(self.sink, self.sink_config | {"tasks.max": self.dice.randint(1, 3)})

    def restart_worker(self):
        self.assert_quiet()
        self.dice.choice([self.worker.stop, self.worker.stop, self.worker.kill])()
        self.table.write()
        self.worker.start()

    def stop_one(self):
        self.assert_quiet()
        self.worker.stop_connector(self.dice.choice([self.source, self.sink]))

    def resume(self):
        for name in [self.source, self.sink]:
            self.worker.resume(name)

    def fall_behind(self):
        self.worker.stop_connector(self.sink)
        count = len(self.kafka.records(self.topic))
        self.table.write()
        self.table.mark(-1)
        self.kafka.records(self.topic, count + 1)

    def expire_records(self):
        self.fall_behind()
        self.kafka.delete_records(self.topic, self.partitions)

    def recreate_topic(self):
        self.fall_behind()
        self.worker.stop_connector(self.source)
        self.kafka.delete(self.topic)
        self.kafka.create(self.topic, self.dice.randint(1, 3))

    def add_partitions(self):
        self.fall_behind()
        self.worker.stop_connector(self.source)
        self.kafka.add_partitions(self.topic, self.partitions + 2)

    def widen_key(self):
        self.fall_behind()
        self.table.widen_key()

    def complaints(self):
        # A stopped PostgreSQL source rightly warns of its slot.
        texts = self.worker.complaints(self.source, self.sink)
        return [text for text in texts if not text.startswith("While the source does not run")]

    def assert_quiet(self):
        assert not self.complaints(), "\n".join(self.complaints())

    def has_read_all(self):
        return has_read_all(self.worker, self.kafka, self.sink, [self.topic])

    def has_caught_up(self):
        return self.table.stage(self.copy) == self.stage and self.has_read_all()

    def assert_equal(self, unless=None, may_only_warn=False):
        """`unless` is a pattern for the failure that excuses a difference."""

        def is_excused():
            if unless is None:
                return self.assert_quiet()
            texts = self.complaints() if may_only_warn else failures(self.worker, self.source, self.sink)
            return next((text for text in texts if re.search(unless, text, re.IGNORECASE)), None)

        self.resume()
        self.stage += 1
        self.table.mark(self.stage)
        try:
            until("the copy to catch up", lambda: is_excused() or self.has_caught_up(), 90)
            print("Outcome:", until("an equal copy", lambda: is_excused() or not self.table.differences(self.copy), 15))
        except TimeoutError as error:
            print(self.worker.jobs(self.source), self.worker.jobs(self.sink))
            pytest.fail("\n".join([str(error), *self.table.differences(self.copy)]))
        if unless:
            until("the sink to catch up", self.has_read_all)
            wrong = self.table.wrong_values(self.copy)
            assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize(("kind", "source", "sink", "seed"), CASES)
def test_the_copy_is_equal_or_the_task_stops_in_time(request, kind, source, sink, seed, folder, kafka, name):
    dice = random.Random(f"{source} {sink} {seed}")

    def server(system):
        return folder if system == "sqlite" else request.getfixturevalue(dice.choice([system, f"unusual_{system}"]))

    table = ChangingTable(dice, Database(server(source), name), is_polled=kind == "jdbc")
    copy = Database(server(sink), f"{name}_copy")
    with Worker(folder / "worker", kafka, name) as worker:
        pipeline = Pipeline(dice, kafka, worker, table, copy, name)
        pipeline.assert_equal()
        ordinary = [table.widen] * 4 + [table.add_column, table.drop_column, table.allow_null, table.commit_late]
        ordinary += [pipeline.change_tasks, pipeline.restart_worker, pipeline.stop_one, pipeline.assert_equal]
        ordinary += [table.truncate] if pipeline.can_truncate else []
        ordinary += [table.widen_key] if pipeline.partitions == 1 or not table.is_polled else []
        for change in dice.choices(ordinary, k=14):
            print(change.__name__)
            change()
            table.write()
        pipeline.assert_equal()

        hazards = [
            (table.truncate, "truncate"),
            (table.change_key, "key"),
            (table.add_filled_column, "filled"),
            (table.rename_column, "price|cost"),
            (table.replace_column, "price"),
            (table.narrow, "price"),
            (table.recreate, "dropped|recreated|replaced"),
            (pipeline.expire_records, "deleted before"),
            (pipeline.recreate_topic, "recreated"),
            (pipeline.add_partitions, "more partitions"),
            (pipeline.widen_key, "key schema"),
        ]
        if table.is_polled:
            # Polling sees no deletes and no rewritten rows, and sees a new column only while it runs.
            visible = [table.add_filled_column, table.rename_column, pipeline.expire_records, pipeline.recreate_topic]
            hazards = [pair for pair in hazards if pair[0] in visible]
        hazard, complaint = hazards[seed % len(hazards)]
        if dice.random() < 0.5 and hazard.__self__ is table and not table.is_polled:
            pipeline.stop_one()
        print(hazard.__name__)
        hazard()
        table.write()
        pipeline.assert_equal(unless=complaint, may_only_warn=hazard.__self__ is pipeline)
