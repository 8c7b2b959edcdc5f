"""Sources go on from the offsets and the history of a release. `cargo xtask interop upgrade` runs this."""

import json
import os

import pytest

from harness.process import until
from harness.worker import Worker
from systems.sql import SOURCE, Database

OLD_BINARY = os.environ.get("BARNABAS_OLD_BINARY")
pytestmark = [pytest.mark.full, pytest.mark.skipif(not OLD_BINARY, reason="BARNABAS_OLD_BINARY is not set")]
PLAIN_JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": False}


class OldWorker(Worker):
    def command(self):
        return [OLD_BINARY, *super().command()[1:]]


def source(kind, database, kafka, name):
    """The config, and the topic of the table `t`."""
    if kind == "query":
        return database.config(SOURCE) | {"mode": "incrementing", "topic.prefix": name}, f"{name}t"
    if database.kind == "postgresql":
        return database.server.changes(name), f"{name}.public.t"
    connector = "MariaDbConnector" if kind == "mariadb" else "MySqlConnector"
    config = database.server.source(name, kafka.bootstrap, connector) | {"database.include.list": name}
    return config, f"{name}.{name}.t"


@pytest.mark.parametrize("kind", ["postgres", "mariadb", "mysql", "query"])
@pytest.mark.parametrize("programs", [[OldWorker, Worker], [OldWorker, Worker] * 2], ids=["forward", "back"])
def test_another_release_neither_skips_nor_repeats_a_row(request, programs, kind, kafka, name, folder):
    database = Database(request.getfixturevalue("postgres" if kind == "query" else kind), name)
    database.sql("create table t (id serial primary key, word varchar(9))")
    config, topic = source(kind, database, kafka, name)
    config |= PLAIN_JSON | {"poll.interval.ms": 100}
    kafka.create(topic)
    words = []

    def insert(word):
        database.sql("insert into t (word) values (%s)", [word])
        words.append(word)

    def read():
        values = [json.loads(record.value()) for record in kafka.records(topic, len(words))]
        return [value.get("after", value)["word"] for value in values]

    for step, program in enumerate(programs):
        insert(f"stopped {step}")
        with program(folder / f"worker-{step}", kafka, name) as worker:
            worker.run_connector(name, config)
            assert read() == words
            database.sql(f"alter table t add added{step} integer")
            insert(f"running {step}")
            assert read() == words
            assert not [job for job in worker.jobs(name) if job.get("warnings")]
            # The stop of a task commits its offsets.
            worker.ask("PUT", f"/connectors/{name}/stop")
            until("the stop", lambda worker=worker: [job["state"] for job in worker.jobs(name)] == ["STOPPED"])
            worker.ask("DELETE", f"/connectors/{name}")
