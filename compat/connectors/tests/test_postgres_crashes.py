"""The source of PostgreSQL's changes with exactly-once delivery, when its connections, worker or server end."""

import collections
import contextlib
import json

import confluent_kafka
import pytest

from harness.process import until
from harness.worker import Worker
from systems.postgres import Postgres

ROWS = 3000
# Each poll is a transaction in Kafka, so small polls leave time to interrupt the task.
SLOW = {"max.batch.size": 10, "exactly.once.support": "required", "extended.headers.enabled": False}


@pytest.fixture(scope="module")
def exact(root, kafka):
    with Worker(root / "postgres-worker", kafka, "postgres", {"exactly.once.source.support": "enabled"}) as worker:
        yield worker


def events(kafka, topic, count=0):
    return [json.loads(message.value()) for message in kafka.records(topic, count) if message.value()]


def pause_inside(kafka, worker, name, topic, count):
    """Pauses the task once the topic has `count` records. Returns how many it has then."""
    with contextlib.closing(kafka.consumer()) as consumer:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
        while count:
            message = consumer.poll(120)
            count -= not message.error()
    worker.ask("PUT", f"/connectors/{name}/pause")
    until("the pause", lambda: worker.jobs(name)[1]["state"] == "PAUSED")
    return len(kafka.records(topic))


def interrupt(how, server, worker, name):
    """Ends what the paused task has in memory, or its connections, and lets it go on."""
    if how == "connections":
        own = "datname = %s and application_name = 'Barnabas Connect'"
        server.sql(f"select pg_terminate_backend(pid) from pg_stat_activity where {own}", [name])
    elif how == "task":
        worker.ask("POST", f"/connectors/{name}/tasks/0/restart")
    else:
        worker.kill()
        worker.start()
    worker.ask("PUT", f"/connectors/{name}/resume")


@pytest.mark.parametrize(
    "how", ["task", *(pytest.param(how, marks=pytest.mark.full) for how in ["connections", "worker"])]
)
def test_a_snapshot_resumes_and_loses_no_change(postgres, kafka, exact, name, how):
    postgres.sql(f"create database {name}")
    topic = f"{name}.public.big"
    kafka.create(topic)
    # A lost connection matters only if the rows do not fit into the sockets' buffers.
    padding = 9000 if how == "connections" else 1
    with postgres.connect(name) as database:
        database.execute(
            f"""create table a (id int primary key); insert into a values (1);
            create table big (k text collate "und-x-icu", id int, n int, pad text, primary key (k, id));
            insert into big select (array['a', 'B', $$c'\\$$, 'D'])[g % 4 + 1], g, 0, repeat('x', {padding})
            from generate_series(1, {ROWS}) g;
            create table keyless (id int); insert into keyless values (1), (1)"""
        )
        exact.run_connector(name, postgres.changes(name) | SLOW)
        count = 0
        for turn in [1, 2]:
            count = pause_inside(kafka, exact, name, topic, count + 200)
            assert count < ROWS
            database.execute(
                f"""update big set n = {turn} where id % 100 = 0; delete from big where id % 500 = {turn};
                insert into big values ('a', -{turn}, 0), ('Z', -{turn}, 0), ('Z', 0, 0); delete from big where id = 0;
                insert into a values (1 + {turn}); insert into keyless values (1)"""
            )
            interrupt(how, postgres, exact, name)
        assert [event["op"] for event in events(kafka, f"{name}.public.keyless", 4)] == list("ccrr")
        database.execute("insert into a values (4)")
        assert [event["after"]["id"] for event in events(kafka, f"{name}.public.a", 4)] == [1, 2, 3, 4]
        expected = {(k, id): n for k, id, n in database.execute("select k, id, n from big")}
    exact.delete_all()
    copy, counts, births = {}, collections.Counter(), collections.Counter()
    for event in events(kafka, topic):
        row = event["after"] or event["before"]
        key = row["k"], row["id"]
        counts[event["op"]] += 1
        births[key] += event["op"] in "rc"
        if event["op"] == "d":
            copy.pop(key, None)
        else:
            assert row["n"] >= copy.get(key, 0), "a row has gone back in time"
            copy[key] = row["n"]
    assert copy == expected
    assert {births[key] for key in expected} == {1}
    assert (counts["c"], counts["u"], counts["d"]) == (6, 2 * ROWS // 100, 2 * ROWS // 500 + 2)


@pytest.mark.parametrize("how", ["task", pytest.param("worker", marks=pytest.mark.full)])
def test_a_transaction_resumes_inside_a_copy(postgres, kafka, exact, name, how):
    postgres.sql(f"create database {name}")
    topic = f"{name}.public.t"
    kafka.create(topic)
    with postgres.connect(name) as database:
        database.execute("create table t (id int primary key)")
        exact.run_connector(name, postgres.changes(name) | SLOW | {"provide.transaction.metadata": True})
        # Hundreds of these rows share one record of the log.
        database.execute(f"copy t from program 'seq {ROWS}'")
    assert pause_inside(kafka, exact, name, topic, 1) < ROWS
    interrupt(how, postgres, exact, name)
    assert [event["event_count"] for event in events(kafka, f"{name}.transaction", 2)] == [None, ROWS]
    assert [event["after"]["id"] for event in events(kafka, topic)] == list(range(1, ROWS + 1))
    exact.delete_all()


@pytest.mark.full
def test_a_table_that_is_rewritten_during_the_snapshot_keeps_its_rows(postgres, kafka, exact, name):
    postgres.sql(f"create database {name}")
    kafka.create(f"{name}.public.a")
    tables = f"create table a (id int primary key); insert into a select generate_series(1, {ROWS});"
    postgres.sql(tables + "create table b (id int primary key); insert into b values (1)", database=name)
    exact.run_connector(name, postgres.changes(name) | SLOW)
    assert pause_inside(kafka, exact, name, f"{name}.public.a", 1) < ROWS
    postgres.sql("alter table b alter id type bigint", database=name)
    exact.ask("PUT", f"/connectors/{name}/resume")
    assert [event["after"] for event in events(kafka, f"{name}.public.b", 1)] == [{"id": 1}]
    assert len(kafka.records(f"{name}.public.a")) == ROWS
    exact.delete_all()


@pytest.mark.full
def test_the_slot_waits_for_the_offsets_and_the_server_does_not(kafka, folder, name):
    """The worker stores no offset in this test, so the slot stays, and a crash repeats the change."""
    with (
        Postgres(folder / "postgres") as server,
        Worker(folder / "worker", kafka, name, {"offset.flush.interval.ms": 3_600_000}) as worker,
    ):
        server.sql(f"create database {name}")
        server.sql("create table t (id int primary key)", database=name)
        worker.run_connector(name, server.changes(name) | {"status.update.interval.ms": 50, "snapshot.mode": "no_data"})
        first = server.sql("select confirmed_flush_lsn from pg_replication_slots")
        server.sql("insert into t values (1)", database=name)
        kafka.records(f"{name}.public.t", 1)
        server.run([server.programs / "pg_ctl", "stop", "-D", "data", "-m", "fast", "-t", "30"])
        server.start()
        server.sql("insert into t values (2)", database=name)
        kafka.records(f"{name}.public.t", 2)
        assert server.sql("select confirmed_flush_lsn from pg_replication_slots") == first
        worker.kill()
        worker.start()
        assert [event["after"]["id"] for event in events(kafka, f"{name}.public.t", 4)] == [1, 2, 1, 2]
