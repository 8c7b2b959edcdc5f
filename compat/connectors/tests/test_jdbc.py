"""The source that queries tables, and the sinks that write them, on real databases."""

import base64
import datetime
import json
import random
import struct
import time
import zoneinfo
from decimal import Decimal

import psycopg
import pytest
from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition
from test_random_tables import confluent_config, debezium_config, source_config

from harness import install
from harness.process import until
from harness.worker import Worker
from systems.postgres import PgBouncer, Postgres
from systems.sql import DEBEZIUM_SINK, SINK, SOURCE, Database, with_schema

DATABASES = ["postgres", "mariadb", "sqlite", pytest.param("mysql", marks=pytest.mark.full)]
SERVERS = [system for system in DATABASES if system != "sqlite"]
UPSERTS = {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": True, "table.name.format": "t"}
DEAD_LETTERS = {"errors.tolerance": "all", "errors.deadletterqueue.topic.replication.factor": 1}


@pytest.fixture
def database(request, name, folder):
    return Database(folder if request.param == "sqlite" else request.getfixturevalue(request.param), name)


def on(systems):
    return pytest.mark.parametrize("database", systems, indirect=True)


def expect(database, query, rows):
    try:
        until(query, lambda: database.rows(query) == rows, 60)
    except TimeoutError:
        assert database.rows(query) == rows


def keyed(id, types=None, **values):
    return with_schema({"id": "int32"}, {"id": id}), with_schema(types, values) if types else None


def payloads(kafka, topic, count):
    return [json.loads(record.value())["payload"] for record in kafka.records(topic, count, 60)]


@on(DATABASES)
def test_the_sink_keeps_the_order_of_a_key_and_reports_only_refused_rows(database, kafka, worker, name):
    database.sql("create table t (id integer primary key, word varchar(40) not null, n integer check (n >= 0))")
    types, attack = {"word": "string?", "n": "int32"}, "'); drop table t; -- \\"
    records = [keyed(id, types, word="first", n=-1 if id in (7, 30) else id) for id in range(40)]
    records += [keyed(1, types, word="second", n=1), keyed(1, types, word=attack, n=1), keyed(2), keyed(3)]
    records += [
        keyed(3, types, word="back", n=3),
        keyed(4, types, word=None, n=4),
        keyed(5, {"other": "int32"}, other=1),
    ]
    kafka.produce(name, records)
    dead = {**DEAD_LETTERS, "errors.deadletterqueue.topic.name": f"{name}-dead"}
    worker.run_connector(name, {**database.config(SINK), **UPSERTS, **dead, "topics": name})
    words = {id: "first" for id in range(40) if id not in (2, 7, 30)} | {1: attack, 3: "back"}
    expect(database, "select id, word from t order by id", sorted(words.items()))
    refused = kafka.records(f"{name}-dead", 4)
    assert [json.loads(record.key())["payload"]["id"] for record in refused] == [7, 30, 4, 5]


@on(DATABASES)
def test_updates_change_only_rows_that_exist_and_a_refusal_fails_the_task(database, kafka, worker, name):
    database.sql("create table t (a integer, b varchar(9), n integer check (n < 100), primary key (a, b))")
    database.sql("insert into t values (1, '5', 0), (1, '5th', 0), (2, '5', 0)")
    types = {"a": "int32", "b": "int32"}
    record = lambda a, n: (with_schema(types, {"a": a, "b": 5}), n and with_schema({"n": "int32"}, {"n": n}))
    kafka.produce(name, [record(1, 7), record(2, None), record(3, 7)])
    worker.run_connector(name, {**database.config(SINK), **UPSERTS, "insert.mode": "update", "topics": name})
    expect(database, "select * from t order by b", [(1, "5", 7), (1, "5th", 0)])
    kafka.produce(name, [record(1, 100)])
    assert f"offset 3 of {name}-0" in worker.failure(name)


@on(SERVERS)
def test_tables_are_made_and_widened(database, kafka, worker, name):
    database.sql(
        "create table t (id integer primary key, n smallint not null default 7, s varchar(3), d numeric(4, 1))"
    )
    database.sql("insert into t values (0, 1, 'old', 999.9)")
    schema, value = number("12345.678")
    added = {"type": "string", "default": "it's"}
    types = {"n": "int64", "s": "string", "d": schema, "added": added, "maybe": "double?"}
    kafka.produce(name, [keyed(1, types, n=2**40, s="é" * 9, d=value, added="new", maybe=0.1)])
    kafka.produce(f"{name}_new", [keyed(1, {"n": "int32"}, n=1), keyed(2, {"n": "int64"}, n=-(2**63))])
    config = {"topics": f"{name},{name}_new", "auto.create": True, "auto.evolve": True, "table.name.format": "${topic}"}
    aiven = database.config("io.aiven.connect.jdbc.JdbcSinkConnector")
    worker.run_connector(name, {**aiven, **UPSERTS, **config, "topics.to.tables.mapping": f"{name}:t"})
    old, new = Decimal("999.9"), Decimal("12345.678")
    expect(
        database,
        "select * from t order by id",
        [(0, 1, "old", old, "it's", None), (1, 2**40, "é" * 9, new, "new", 0.1)],
    )
    expect(database, f"select * from {name}_new order by id", [(1, 1), (2, -(2**63))])
    database.sql("insert into t (id) values (9)")
    assert database.sql("select n from t where id = 9") == [(7,)]


@on(DATABASES)
def test_stored_offsets_keep_a_second_sink_from_writing_again(database, kafka, worker, name):
    """The second connector has another consumer group, so it gets all records again."""
    database.sql("create table t (n integer check (n <> 2))")
    numbers = lambda *all: [(None, with_schema({"n": "int32"}, {"n": n})) for n in all]
    config = {**database.config(SINK), **DEAD_LETTERS, "topics": name, "table.name.format": "t"}
    config |= {"offsets.table.name": "offsets", "errors.deadletterqueue.topic.name": f"{name}-dead"}
    kafka.produce(name, numbers(1, 2, 3))
    worker.run_connector(name, config)
    expect(database, "select n from t order by n", [(1,), (3,)])
    kafka.records(f"{name}-dead", 1)
    worker.put(name, {**config, "consumer.override.group.id": f"{name}-again"})
    assert [json.loads(record.value())["payload"] for record in kafka.records(f"{name}-dead", 2)] == [{"n": 2}] * 2
    kafka.produce(name, numbers(4))
    expect(database, "select n from t order by n", [(1,), (3,), (4,)])
    worker.ask("PUT", f"/connectors/{name}/stop")
    until("the reset", lambda: worker.send("DELETE", f"/connectors/{name}/offsets")[0] == 200)
    assert database.sql("select count(*) from offsets") == [(0,)]


@on(["postgres", pytest.param("mariadb", marks=pytest.mark.full)])
def test_plain_inserts_repeat_after_a_reset_but_not_after_a_crash(database, folder, kafka, name):
    def produce(*numbers):
        # Equal timestamps leave only its id to tell a recreated topic by.
        kafka.produce(name, [(None, with_schema({"n": "int32"}, {"n": n})) for n in numbers], timestamp=now_ms)

    def expect_numbers(*numbers):
        expect(database, "select n from t order by n", [(n,) for n in numbers])

    now_ms = int(time.time() * 1000)
    kafka.create(name)
    with Worker(folder / "worker", kafka, name, {"offset.flush.interval.ms": 600_000}) as worker:
        produce(1, 2)
        worker.put(name, database.config(SINK) | {"topics": name, "table.name.format": "t", "auto.create": True})
        expect_numbers(1, 2)
        worker.kill()
        produce(3)
        worker.start()
        expect_numbers(1, 2, 3)

        worker.kill()
        kafka.delete(name)
        kafka.create(name)
        produce(4, 5)
        worker.start()
        expect_numbers(1, 2, 3, 4, 5)

        worker.stop_connector(name)
        reset = ConsumerGroupTopicPartitions(f"connect-{name}", [TopicPartition(name, 0, 1)])
        admin = kafka.admin()
        admin.alter_consumer_group_offsets([reset])[reset.group_id].result(60)
        worker.resume(name)
        expect_numbers(1, 2, 3, 4, 5, 5)


@on(SERVERS)
def test_a_user_without_ddl_rights_goes_on_and_errors_quote_no_value(database, kafka, worker, name):
    database.sql("create table t (word varchar(9) unique)")
    database.sql(f"create user {name} {'identified by' if database.kind == 'mysql' else 'password'} 'own-secret'")
    database.sql(f"grant select, insert on t to {name}")
    config = database.config(SINK) | {"connection.user": name, "connection.password": "own-secret"}
    config |= {"topics": name, "table.name.format": "t"}
    kafka.produce(name, [(None, with_schema({"word": "string"}, {"word": "private"}))])
    worker.put(name, config)
    expect(database, "select * from t", [("private",)])
    worker.warning(name, "A crash can repeat")
    kafka.produce(name, [(None, with_schema({"word": "string"}, {"word": "private"}))])
    trace = worker.failure(name)
    assert "uplicate" in trace and "private" not in trace
    worker.put(name, config | {"trim.sensitive.log": False})
    until("the whole reason", lambda: "private" in worker.failure(name))


@on(DATABASES)
def test_debeziums_sink_reads_envelopes(database, kafka, worker, name):
    row = json.loads(with_schema({"id": "int32", "Big": "string", "n": "int32"}, None))["schema"] | {"optional": True}
    source = json.loads(with_schema({"table": "string"}, None))["schema"]

    def event(op, id=None, big=None, n=0):
        after = None if big is None else {"id": id, "Big": big, "n": n}
        value = json.loads(with_schema({"after": row, "source": source, "op": "string"}, None))
        value["schema"]["name"], value["payload"] = (
            "shop.t.Envelope",
            {"after": after, "source": {"table": "t"}, "op": op},
        )
        return id and keyed(id)[0], json.dumps(value)

    events = [event("r", 1, "gone"), event("t"), event("c", 2, "kept"), event("c", 3, "x"), event("d", 3), keyed(3)]
    kafka.produce(name, [*events, event("u", 2, "__debezium_unavailable_value", 5)])
    config = {"insert.mode": "upsert", "primary.key.mode": "record_key", "schema.evolution": "basic", "topics": name}
    config |= {"delete.enabled": True, "truncate.enabled": True, "collection.name.format": "copy_${source.table}"}
    worker.run_connector(name, {**database.config(DEBEZIUM_SINK), **config})
    expect(database, "select id, big, n from copy_t", [(2, "kept", 5)])


@on(DATABASES)
def test_the_source_follows_changes_and_finds_new_tables(database, kafka, worker, name):
    stamp = "datetime(3)" if database.kind == "mysql" else "timestamp(3)"
    create = f"create table {{}} (id integer primary key, changed {stamp} not null)"
    database.sql(create.format("a"))
    database.sql(create.format("hidden"))
    database.sql(
        "insert into a values (2, '2020-01-01 10:00:00.123'), (1, '2020-01-01 10:00:00.123'), (3, '2999-01-01')"
    )
    config = {"mode": "timestamp+incrementing", "incrementing.column.name": "id", "timestamp.column.name": "changed"}
    config |= {"topic.prefix": f"{name}-", "poll.interval.ms": 50, "table.poll.interval.ms": 100, "batch.max.rows": 1}
    worker.run_connector(name, {**database.config(SOURCE), **config, "table.blacklist": "hidden"})
    assert payloads(kafka, f"{name}-a", 2) == [{"id": id, "changed": 1577872800123} for id in (1, 2)]
    database.sql("update a set changed = '2020-01-02 00:00:00' where id = 1")
    table = {"postgresql": f"{name}.public.a", "mysql": f"{name}.a", "sqlite": "a"}[database.kind]
    offset = {"timestamp": 1577923200000, "timestamp_nanos": 0, "incrementing": 1}
    stored = [{"partition": {"protocol": "1", "table": table}, "offset": offset}]
    until("the offset", lambda: worker.ask("GET", f"/connectors/{name}/offsets")["offsets"] == stored)
    database.sql(create.format("b"))
    database.sql("insert into b values (1, '1960-01-01 00:00:00')")
    assert payloads(kafka, f"{name}-b", 1) == [{"id": 1, "changed": -315619200000}]
    assert [row["id"] for row in payloads(kafka, f"{name}-a", 3)] == [1, 2, 1]


@on(["postgres"])
def test_a_query_with_a_zone_and_mapped_numbers(database, kafka, worker, name):
    database.sql("create table a (id serial, small numeric(4), price numeric(6, 2), at timestamp not null)")
    database.sql("create table b (id integer not null, word text not null)")
    database.sql("insert into a values (default, 12, 1.25, '2020-07-01 02:00:00.000001')")
    query = "select * from (select a.*, b.word from a left join b using (id)) joined"
    config = {"query": query, "mode": "timestamp", "timestamp.column.name": "at", "topic.prefix": name}
    config |= {"numeric.mapping": "best_fit", "db.timezone": "Europe/Berlin", "timestamp.granularity": "nanos_long"}
    worker.run_connector(name, {**database.config("io.aiven.connect.jdbc.JdbcSourceConnector"), **config})
    assert payloads(kafka, name, 1) == [{"id": 1, "small": 12, "price": 1.25, "at": 1593561600000001000, "word": None}]
    offset = {"timestamp": 1593561600000, "timestamp_nanos": 1000}
    stored = [{"partition": {"query": "query"}, "offset": offset}]
    until("the offset", lambda: worker.ask("GET", f"/connectors/{name}/offsets")["offsets"] == stored)


@on(["postgres", "mariadb"])
def test_errors_say_what_to_do_and_hide_the_password(database, kafka, worker, name):
    config = {**database.config(SINK), "topics": name}
    problems = worker.problems({**config, "connection.url": "jdbc:oracle:thin:scott/tiger@127.0.0.1:1/x"})
    assert "must begin with jdbc:postgresql:" in problems["connection.url"][0]
    assert "tiger" not in problems["connection.url"][0]
    assert list(worker.problems({**config, "delete.enabled": True})) == ["delete.enabled"]
    worker.put(name, {**config, "connection.password": "wrong-secret"})
    assert "password" in worker.failure(name) and "wrong-secret" not in worker.log()
    database.sql("create table t (id integer)")
    source = {"mode": "incrementing", "incrementing.column.name": "id", "topic.prefix": name}
    worker.put(f"{name}-source", {**database.config(SOURCE), **source})
    assert "validate.non.null=false" in worker.failure(f"{name}-source")


def debezium(kind, name, **more):
    return {"type": kind, "name": f"io.debezium.{name}", **more}


@on(SERVERS)
def test_a_table_of_confluents_sink_keeps_its_bare_values(database, kafka, worker, name):
    binary = "bytea" if database.kind == "postgresql" else "varbinary(1024)"
    database.sql(f"create table t (id int primary key, day int, stamp bigint, iso text, bits {binary})")
    types = {"day": debezium("int32", "time.Date"), "stamp": debezium("int64", "time.MicroTimestamp")}
    types |= {"iso": debezium("string", "time.IsoDate"), "bits": debezium("bytes", "data.Bits")}
    kafka.produce(name, [keyed(1, types, day=10, stamp=1000001, iso="2020-01-02Z", bits="AQI=")])
    worker.run_connector(name, {**database.config(SINK), **UPSERTS, "topics": name})
    expect(database, "select * from t", [(1, 10, 1000001, "2020-01-02Z", b"\x01\x02")])


@on(["postgres"])
def test_the_source_warns_of_row_security_and_stops_when_it_hides_rows(database, worker, name):
    database.sql(
        f"""create role {name} login password 'own-secret'; create table t (id serial primary key);
        insert into t values (1); grant select on t to {name}; alter table t enable row level security;
        create policy small on t using (id < 5)"""
    )
    config = database.config(SOURCE) | {"connection.user": name, "connection.password": "own-secret", "mode": "bulk"}
    config |= {"table.whitelist": "t,typo", "topic.prefix": name, "connection.binaryTransfer": "false"}
    config["poll.interval.ms"] = 100
    assert "No table matches typo in table.whitelist" in worker.validation_warnings(config)
    worker.run_connector(name, config)
    for words in ["No table matches typo", "Row-level security may hide rows"]:
        worker.warning(name, words)
    worker.note(name, "binaryTransfer")
    database.sql("insert into t values (5)")
    assert "Row-level security hides rows" in worker.failure(name)


@pytest.mark.full
@on(["postgres"])
def test_a_pooler_in_transaction_mode(database, postgres, folder, kafka, worker, name):
    database.sql(f"alter database {name} set bytea_output = escape; create schema own")
    for table in ["own.a", "own.b"]:
        database.sql(f"create table {table} (id serial primary key, data bytea)")
        kafka.create(f"{name}-{table[-1]}")
    logged = len(worker.log())
    with PgBouncer(folder / "pooler", postgres) as pooler:
        url = {"connection.url": f"jdbc:postgresql://127.0.0.1:{pooler.port}/{name}?currentSchema=own"}
        source = {"mode": "incrementing", "table.whitelist": "a,b", "topic.prefix": f"{name}-", "tasks.max": 2}
        source |= {"poll.interval.ms": 20, "transaction.isolation.mode": "SERIALIZABLE"}
        worker.run_connector(name, database.config(SOURCE) | url | source)
        sink = {"topics": f"{name}-a,{name}-b", "table.name.format": "copy", "auto.create": True}
        worker.run_connector(f"{name}-sink", database.config(SINK) | url | sink | {"offsets.table.name": "offsets"})
        for count in range(1, 6):
            database.sql(r"insert into own.a (data) values ('\x00'); insert into own.b (data) values ('\x00')")
            expect(database, "select data from own.copy", [(b"\0",)] * 2 * count)
        login = {"user": postgres.login, "password": postgres.password, "dbname": name}
        with psycopg.connect(host="127.0.0.1", port=pooler.port, autocommit=True, **login) as other:
            for _ in range(10):
                settings = "select current_setting('search_path'), current_setting('transaction_isolation')"
                assert other.execute(settings, prepare=False).fetchall() == [('"$user", public', "read committed")]
        assert "has failed" not in worker.log()[logged:]


@on(["postgres", "mariadb"])
def test_a_refusal_names_the_column_that_is_too_narrow(database, kafka, worker, name):
    database.sql("create table t (id integer primary key, wide varchar(9), narrow varchar(3))")
    kafka.produce(name, [keyed(1, {"wide": "string", "narrow": "string"}, wide="four", narrow="four")])
    worker.put(name, {**database.config(SINK), **UPSERTS, "topics": name})
    assert "the column narrow is too narrow" in worker.failure(name)


@pytest.mark.full
def test_an_idle_sink_shows_that_its_database_is_down(folder, kafka, worker, name):
    def is_retrying():
        return any("retrying" in job for job in worker.jobs(name))

    kafka.create(name)
    with Postgres(folder / "postgres") as server:
        config = {**Database(server, name).config(SINK), "topics": name}
        server.kill()
        worker.run_connector(name, config)
        assert is_retrying()
        server.start()
        until("the recovery", lambda: not is_retrying())
        server.kill()
        until("the second outage", is_retrying)


@on(["postgres", "mariadb"])
def test_the_connection_test_checks_the_password(database, worker, name):
    for config in [database.config(SINK) | {"topics": name}, database.config(SOURCE) | {"mode": "bulk"}]:
        assert not worker.connection_failure(config)
        assert database.server.login in worker.connection_failure(config | {"connection.password": "wrong-one"})


MYSQLS = [system for system in SERVERS if system != "postgres"]
EVOLVES = {"auto.create": True, "auto.evolve": True}
DATE = debezium("int32", "time.Date")
MILLIS = debezium("int64", "time.Timestamp")
MICROS = debezium("int64", "time.MicroTimestamp")


def number(text):
    """The schema and the value of a decimal."""
    scale = str(len(text.partition(".")[2]))
    schema = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": scale}}
    return schema, base64.b64encode(int(text.replace(".", "")).to_bytes(16, "big")).decode()


def fields(**pairs):
    """A struct whose fields are pairs of a type and a value."""
    return with_schema({it: pair[0] for it, pair in pairs.items()}, {it: pair[1] for it, pair in pairs.items()})


def row(id, **pairs):
    return fields(id=id if isinstance(id, tuple) else ("int32", id)), fields(**pairs) if pairs else None


@pytest.fixture
def sink(database, kafka, worker, name):
    """Writes records, and starts a sink into the table `t` that has a dead letter queue."""

    def start(records, config=None):
        kafka.produce(name, records)
        dead = DEAD_LETTERS | {"errors.deadletterqueue.topic.name": f"{name}-dead"}
        dead["errors.deadletterqueue.context.headers.enable"] = True
        worker.run_connector(name, database.config(SINK) | UPSERTS | dead | {"topics": name} | (config or {}))

    return start


def refusals(kafka, name, count):
    records = kafka.records(f"{name}-dead", count, 30)
    return [dict(record.headers())["__connect.errors.exception.message"].decode() for record in records]


def warnings(worker, name):
    return [text for job in worker.jobs(name) for text in job.get("warnings", [])]


@on(DATABASES)
def test_columns_follow_the_schema_and_still_take_older_records(database, sink, worker, name):
    old = {"n": ({"type": "int32", "default": 3}, 7), "d": number("1.25"), "f": ("float", 0.1), "at": (DATE, 1)}
    old |= {"required": ("string", "x"), "dropped": ("int32", 1)}
    middle = old | {"n": ("int64", 2**40), "at": (MILLIS, 1500)}
    later = middle | {"n": number("19.99")}
    new = {"n": ("string", "007"), "d": number("0.0049"), "f": ("double", 0.1), "at": (MICROS, 1)}
    new |= {"required": ("string?", None), "added": ({"type": "int32", "default": 5}, 6)}
    sink([row(1, **old), row(5, **old)], EVOLVES)
    expect(database, "select count(*) from t", [(2,)])
    database.sql("create index by_time on t (at)")
    records = [row(("int64", 2**40), **middle), row(3, **later), row(("string", "05"), **new), row(5), row(6, **old)]
    # The changed key restarts the task.
    sink(records, EVOLVES | {"batch.size": 99})
    expect(database, "select id from t order by id", [("05",), ("1",), (str(2**40),), ("3",), ("6",)])

    def seconds(at):
        return datetime.datetime.fromisoformat(str(at)).replace(tzinfo=datetime.UTC).timestamp()

    rows = database.sql("select n, d, at, f, required, added from t order by id")
    rest = (struct.unpack("f", struct.pack("f", 0.1))[0], "x", 5)
    assert [(n.removesuffix(".00"), Decimal(d), seconds(at), *more) for n, d, at, *more in rows] == [
        ("007", Decimal("0.0049"), 0.000001, 0.1, None, 6),
        ("7", Decimal("1.25"), 86400, *rest),
        (str(2**40), Decimal("1.25"), 1.5, *rest),
        ("19.99", Decimal("1.25"), 1.5, *rest),
        ("7", Decimal("1.25"), 86400, *rest),
    ]
    assert not warnings(worker, name)
    database.sql("drop index by_time" + (" on t" if database.kind == "mysql" else ""))


@pytest.mark.full
@on(DATABASES)
def test_tasks_with_different_schemas_end_at_the_widest(database, sink, kafka, worker, name):
    values = [("int32", 1), ("int64", 2**40), number("0.25"), number("0.0049"), ("string", "007")]
    kafka.create(name, 3)
    sink([], EVOLVES | {"tasks.max": 3})
    for id in range(30):
        kafka.produce(name, [row(id, v=values[id % 5])], partition=id % 3)
    expect(database, "select count(*) from t", [(30,)])
    found = [value for (value,) in database.sql("select v from t order by id")]
    assert list(map(float, found)) == [1, 2**40, 0.25, 0.0049, 7] * 6 and found[4::5] == ["007"] * 6
    assert not warnings(worker, name)


@pytest.mark.full
@on(SERVERS)
def test_without_evolution_the_sinks_own_columns_refuse_what_they_would_change(database, sink, kafka, name):
    old = {"n": ("int32", 1), "f": ("float", 1), "at": (DATE, 1)}
    changes = [{}, {"n": ("string", "01")}, {"f": ("double", 1 / 3)}, {"at": (MILLIS, 1)}, {"at": (MILLIS, 0)}]
    sink([row(id, **old | change) for id, change in enumerate(changes)], {"auto.create": True})
    assert all("auto.evolve=true" in text for text in refusals(kafka, name, 3))
    expect(database, "select id from t order by id", [(0,), (4,)])


@pytest.mark.full
@on(["postgres"])
def test_a_column_that_cannot_be_widened_takes_the_values_that_fit(database, sink, kafka, name):
    sink([row(1, at=(DATE, 1))], EVOLVES)
    expect(database, "select id from t", [(1,)])
    database.sql("create view v as select at from t")
    kafka.produce(name, [row(2, at=(MILLIS, 1)), row(3, at=(MILLIS, 0))])
    assert "the type date would change" in refusals(kafka, name, 1)[0]
    expect(database, "select id from t order by id", [(1,), (3,)])


@on(SERVERS)
def test_a_users_columns_stay_and_round_only_with_consent(database, sink, kafka, worker, name):
    database.sql("create table t (id int primary key, day date, price decimal(5, 2), clock time(0))")
    clock = debezium("int64", "time.MicroTime")
    rounded = {"day": (MILLIS, 5000), "price": ("double", 1.251), "clock": (clock, 1)}
    exact = {"day": (MILLIS, 0), "price": ("double", 1.25), "clock": (clock, 0)}
    sink([*(row(1, **exact | {column: rounded[column]}) for column in rounded), row(2, **exact)], EVOLVES)
    for column, text in zip(rounded, refusals(kafka, name, 3), strict=True):
        assert f"column {column}" in text and "barnabas.accept.losses=rounding" in text
    expect(database, "select id from t", [(2,)])
    sink([], EVOLVES | {"barnabas.accept.losses": "rounding", "consumer.override.group.id": f"{name}-again"})
    expect(database, "select day, price from t", [(datetime.date(1970, 1, 1), Decimal("1.25"))] * 2)
    assert not warnings(worker, name)


@on(MYSQLS)
def test_an_upsert_takes_no_row_of_another_key(database, sink, kafka, name):
    database.sql("create table t (id varchar(9), badge int unique, primary key (id(3)))")
    pairs = [("abc1", 1), ("abc2", 2), ("x", 1), ("abc1", 3), ("é", 4), ("é", 5), ("E", 6)]
    sink([row(("string", id), badge=("int32", badge)) for id, badge in pairs])
    *others, similar = refusals(kafka, name, 3)
    assert all("does not have the record's key (id)" in text for text in others) and "case, accents" in similar
    expect(database, "select * from t order by badge", [("abc1", 3), ("é", 5)])


@pytest.mark.full
@on(DATABASES)
def test_a_key_that_matches_several_rows_is_refused(database, sink, kafka, worker, name):
    database.sql("create table t (id int, n int)")
    database.sql("insert into t values (1, 0), (1, 0), (2, 0), (2, 0), (3, 0)")
    sink([*[row(id, n=("int32", 0)) for id in (1, 3, 4)], keyed(2), keyed(2)], {"insert.mode": "update"})
    assert all("several rows" in text for text in refusals(kafka, name, 3))
    assert database.sql("select count(*) from t") == [(5,)]
    if database.kind == "mysql":
        sink([], {"consumer.override.group.id": f"{name}-again"})
        worker.warning(name, "is not a unique key")


@pytest.mark.full
@on(["mariadb"])
def test_the_sessions_defaults_change_no_value(database, sink):
    url = f"{database.url}?sessionVariables=sql_mode='ORACLE,EMPTY_STRING_IS_NULL',sql_select_limit=1"
    records = [row(1, word=("string?", ""), n=("int32", 1)), row(2, word=("string?", ""), n=("int64", 2**40))]
    sink(records, EVOLVES | {"connection.url": url})
    expect(database, "select * from t", [(1, "", 1), (2, "", 2**40)])


@on(SERVERS)
def test_now_is_in_the_configured_zone_and_instants_stay(database, sink, kafka, worker, name):
    zone = "America/St_Johns"
    is_mysql = database.kind == "mysql"
    instant, wall = ("timestamp", "datetime") if is_mysql else ("timestamptz", "timestamp")
    database.sql(f"create table t (id int primary key, at {instant} null, loaded {wall} default now())")
    # The zone's clock shows 01:30 at both of the first two instants.
    seconds = [1730606400, 1730610000, 1730613600]
    stamp = {"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"}
    values = [(stamp, seconds[0] * 1000), (stamp, seconds[1] * 1000), ("string", "2024-11-03 06:00:00")]
    sink([row(id, at=value) for id, value in enumerate(values)], {"db.timezone": zone})
    epoch = "unix_timestamp(at)" if is_mysql else "extract(epoch from at)"
    expect(database, f"select {epoch} from t order by id", [(it,) for it in seconds])
    now = datetime.datetime.now(zoneinfo.ZoneInfo(zone))
    assert abs(database.sql("select loaded from t")[0][0] - now.replace(tzinfo=None)).total_seconds() < 600

    source = {"query": "select at, loaded, localtimestamp as polled from t", "mode": "timestamp", "db.timezone": zone}
    source |= {"timestamp.column.name": "at", "query.suffix": "limit 1", "poll.interval.ms": 20}
    source["timestamp.granularity"] = "connect_logical"
    worker.put(f"{name}-in", database.config(SOURCE) | source | {"topic.prefix": f"{name}-in"})
    read = payloads(kafka, f"{name}-in", 3)
    assert [it["at"] / 1000 for it in read] == seconds
    assert abs(read[0]["polled"] - read[0]["loaded"]) < 600_000
    database.sql("insert into t values (3, null, '2024-11-03 04:30:00')")
    source |= {"timestamp.column.name": "at,loaded", "topic.prefix": f"{name}-mixed"}
    worker.put(f"{name}-mixed", database.config(SOURCE) | source)
    assert [it["at"] is None for it in payloads(kafka, f"{name}-mixed", 4)] == [False, True, False, False]


@pytest.mark.full
@on(["postgres"])
def test_geographies_and_arrays_of_geometries(database, sink):
    version = int(database.sql("show server_version_num")[0][0]) // 10000
    install.debian(f"postgresql-{version}-postgis-3", f"usr/lib/postgresql/{version}/lib/postgis-3.so")
    database.sql("create extension postgis")
    parts = json.loads(with_schema({"wkb": "bytes", "srid": "int32"}, None))["schema"]["fields"]
    point = {"wkb": base64.b64encode(struct.pack(">BIdd", 0, 1, 10, 50)).decode(), "srid": 4269}
    globe = debezium("struct", "data.geometry.Geography", fields=parts)
    several = {"type": "array", "items": debezium("struct", "data.geometry.Geometry", fields=parts, optional=True)}
    sink([row(1, globe=(globe, point), several=(several, [None, point]))], EVOLVES)
    expect(database, "select st_asewkt(globe), st_asewkt(several[2]) from t", [("SRID=4269;POINT(10 50)",) * 2])


@pytest.mark.full
@on(MYSQLS)
def test_a_replay_passes_a_deleted_row_whose_unique_value_is_in_use_again(database, kafka, worker, name):
    database.sql("create table t (id int primary key, badge int unique)")
    database.sql("insert into t values (2, 7)")
    kafka.produce(name, [row(1, badge=("int32", 7)), row(1), row(2, badge=("int32", 7)), row(3, badge=("int32", 8))])
    worker.put(name, database.config(SINK) | UPSERTS | {"topics": name, "consumer.override.max.poll.records": 1})
    expect(database, "select * from t order by id", [(2, 7), (3, 8)])
    until("no warning", lambda: not warnings(worker, name))

    # No delete follows this record, so it fails the task, and comes again after a restart.
    kafka.produce(name, [row(4, badge=("int32", 8))])
    worker.warning(name, f"offset 4 of {name}-0")
    assert "unique key" in worker.failure(name)
    database.sql("drop index badge on t")
    worker.put(name, database.config(SINK) | UPSERTS | {"topics": name})
    expect(database, "select * from t order by id", [(2, 7), (3, 8), (4, 8)])


@pytest.mark.full
@on(MYSQLS)
def test_without_named_key_fields_the_tables_key_decides(database, sink, worker, name):
    database.sql("create table t (id int primary key, n int)")
    records = [(None, fields(id=("int32", 1), n=("int32", n))) for n in (1, 2)]
    sink(records, {"pk.mode": "record_value", "delete.enabled": False})
    expect(database, "select * from t", [(1, 2)])
    assert not warnings(worker, name)


@pytest.mark.full
@on(SERVERS)
@pytest.mark.parametrize("target", ["t", "v"])
def test_a_user_without_ddl_rights_upserts_beside_a_surrogate_key(database, sink, worker, name, target):
    is_mysql = database.kind == "mysql"
    counter = "auto_increment" if is_mysql else "generated always as identity"
    database.sql(f"create table t (own int {counter} primary key, id varchar(9) unique, n int)")
    database.sql("create view v as select id, n from t")
    database.sql(f"create user {name} {'identified by' if is_mysql else 'password'} 'own-secret'")
    database.sql(f"grant select, insert, update, delete on {target} to {name}")
    config = {"connection.user": name, "connection.password": "own-secret", "db.timezone": "Europe/Berlin"}
    config |= {"table.name.format": target, "table.types": "TABLE,VIEW"}
    sink([*[row(("string", id), n=("int64", n)) for n, id in enumerate("aba")], row(("string", "b"))], EVOLVES | config)
    expect(database, "select * from t", [(1, "a", 2)])
    assert not warnings(worker, name)


@pytest.mark.full
@on(MYSQLS)
@pytest.mark.parametrize("last", [("int64", 1), number("1")], ids=["integer", "widened"])
def test_deletes_tell_neighbouring_large_keys_apart(database, sink, last):
    ids = [("int64", 2**60 + step) for step in range(4)]
    sink([*[row(id, n=("int32", 0)) for id in ids], row(ids[0]), row(ids[1]), row(last, n=("int32", 0))], EVOLVES)
    expect(database, "select id from t order by id", [(1,), (2**60 + 2,), (2**60 + 3,)])


@pytest.mark.full
@on(DATABASES)
def test_a_required_field_is_added_as_a_nullable_column(database, sink):
    sink([row(1, n=("int32", 1)), row(2, n=("int32", 2), added=("string", "x")), row(3, n=("int32", 3))], EVOLVES)
    expect(database, "select added from t order by id", [(None,), ("x",), (None,)])


@pytest.mark.full
@on(["postgres", "sqlite"])
def test_keys_that_differ_only_in_case_are_refused(database, sink, kafka, name):
    is_sqlite = database.kind == "sqlite"
    if not is_sqlite:
        database.sql("create extension citext")
    database.sql(f"create table t (id {'text collate nocase' if is_sqlite else 'citext'} primary key, n int)")
    sink([row(("string", id), n=("int32", n)) for n, id in enumerate("aAbbaB")])
    expect(database, "select * from t order by id", [("a", 4), ("b", 3)])
    assert all("case, accents" in text for text in refusals(kafka, name, 2))


@pytest.mark.full
@on(["postgres"])
def test_arrays_are_widened_like_their_items(database, sink):
    steps = [({"type": "int32"}, 1), ({"type": "int64"}, 2**40), number("0.25"), ({"type": "string"}, "007")]
    for id, (schema, value) in enumerate(steps):
        sink([row(id, items=({"type": "array", "items": schema}, [value]))], EVOLVES)
        expect(database, "select max(id) from t", [(id,)])
    expect(database, "select items[1] from t order by id", [("1",), (str(2**40),), ("0.25",), ("007",)])


@pytest.mark.full
@on(DATABASES)
def test_repeated_local_times_lost_srids_and_unavailable_values_are_refused(database, sink, kafka, name):
    wall, binary = ("timestamp", "bytea") if database.kind == "postgresql" else ("datetime", "blob")
    database.sql(f"create table t (id int primary key, at {wall}, shape {binary}, large text)")
    stamp = {"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"}
    parts = json.loads(with_schema({"wkb": "bytes", "srid": "int32"}, None))["schema"]["fields"]
    geometry = debezium("struct", "data.geometry.Geometry", fields=parts)
    wkb = base64.b64encode(struct.pack(">BIdd", 0, 1, 10, 50)).decode()
    records = [row(1, at=(stamp, (1730606400 + hours * 3600) * 1000)) for hours in range(-1, 3)]
    records += [row(1, shape=(geometry, {"wkb": wkb, "srid": srid})) for srid in (0, 4326)]
    records += [row(id, large=("string", "__debezium_unavailable_value")) for id in (1, 2)]
    sink(records, {"db.timezone": "America/St_Johns"})
    for words, text in zip(["repeats or skips", "SRID", "lack a large value"], refusals(kafka, name, 3), strict=True):
        assert words in text


@pytest.mark.parametrize("make_config", [debezium_config, pytest.param(confluent_config, marks=pytest.mark.full)])
@pytest.mark.parametrize("system", ["postgres", "mariadb"])
def test_a_late_default_and_a_dropped_column_leave_no_wrong_value(request, system, make_config, kafka, worker, name):
    server = request.getfixturevalue(system)
    origin = Database(server, name)
    copy = Database(server, f"{name}_copy")
    origin.sql("create table t (id int primary key, old varchar(9), gone varchar(9) default 'x')")
    origin.sql("insert into t values (1, 'a', 'a'), (2, 'b', 'b')")
    topic = f"{name}.{'public' if system == 'postgres' else name}.t"
    kafka.create(topic, 1)
    worker.put(name, source_config(random.Random(1), origin, kafka, name))
    worker.put(f"{name}-sink", make_config(copy, [topic], ["t"]))
    expect(copy, "select id from t order by id", [(1,), (2,)])
    copy.sql("alter table t add own int")
    copy.sql("update t set own = 7")
    origin.sql("alter table t add late int")
    origin.sql("alter table t alter late set default 5")
    origin.sql("insert into t (id) values (3)")
    expect(copy, "select id, late from t order by id", [(1, None), (2, None), (3, 5)])
    origin.sql("alter table t drop gone")
    origin.sql("alter table t rename column old to new")
    origin.sql("update t set new = 'c' where id = 3")
    rows = [(None, "a", "x", 7), (None, "b", "x", 7), (None, "c", "x", None)]
    expect(copy, "select old, new, gone, own from t order by id", rows)
    assert not worker.complaints(name, f"{name}-sink")


@on(["postgres", "mariadb"])
def test_a_refused_time_names_its_column_and_a_remedy(database, sink, kafka, name):
    kind = "timestamp" if database.kind == "postgresql" else "datetime"
    database.sql(f"create table t (id integer primary key, day date, at {kind}(6), clock time)")
    day = (DATE, 1)
    hours = (debezium("int64", "time.MicroTime"), -900 * 3600 * 10**6)
    sink([row(1, day=day, at=("int64", 1551372420123456)), row(2, day=day, clock=hours)])
    plain, duration = refusals(kafka, name, 2)
    assert "the column at is not" in plain and "timestamp.fields.list" in plain and "15513" not in plain
    assert "the column clock is not" in duration and "interval" in duration
