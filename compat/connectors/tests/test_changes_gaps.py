"""Where a topic stops being a copy of its table, either CDC source reads the rows again, stops, or says so."""

import json
import re

import pytest
from test_changes import SIGNALS, payloads

from harness.process import until
from systems import debezium


class Source:
    def __init__(self, database, kafka, worker):
        self.kafka = kafka
        self.worker = worker
        self.sql = database.sql
        self.name = database.name
        self.space = database.namespace
        self.is_postgres = database.kind == "postgres"
        self.config = database.config(kafka, self.name) | {
            "signal.data.collection": f"{self.space}.signals",
            "poll.interval.ms": 50,
        }
        if self.is_postgres:
            self.config["status.update.interval.ms"] = 100
        self.sql(SIGNALS)

    def start(self, more=None):
        def streams():
            offsets = self.worker.ask("GET", f"/connectors/{self.name}/offsets")["offsets"]
            return offsets and "snapshot" not in offsets[0]["offset"]

        self.worker.run_connector(self.name, self.config | (more or {}))
        until("the end of the snapshot", streams)

    def stop(self):
        self.worker.ask("PUT", f"/connectors/{self.name}/stop")
        until("the stop", lambda: len(self.worker.jobs(self.name)) == 1)

    def resume(self, more=None):
        self.worker.put(self.name, self.config | (more or {}))
        self.worker.ask("PUT", f"/connectors/{self.name}/resume")

    def snapshot(self, id, table, more=None):
        data = json.dumps({"data-collections": [f"{self.space}.{table}"], **(more or {})})
        self.sql(f"insert into signals values ('{id}', 'execute-snapshot', '{data}')")

    def rows(self, table, count):
        return [value["after"] for value in payloads(self.kafka, f"{self.name}.{self.space}.{table}", count)]

    def warnings(self):
        return [text for job in self.worker.jobs(self.name) for text in job.get("warnings", [])]

    def lacking(self):
        """The tables whose topics may lack rows."""
        return set(re.findall(r"topic of \w+\.(\w+) may lack", " ".join(self.warnings())))

    def refusal(self, words):
        until(f"a refusal with {words}", lambda: words in self.worker.failure(self.name))


@pytest.fixture(params=["postgres", "mariadb"])
def source(request, kafka, worker, name):
    return Source(debezium.Database(request.getfixturevalue(request.param), name), kafka, worker)


def test_additions_to_the_filters_and_ddl_get_a_snapshot(source):
    for table in ["same", "wider", "added", "fresh"]:
        source.sql(f"create table {table} (id int primary key, n int)")
    source.sql("insert into same values (1, 1); insert into wider values (1, 1); insert into added values (1, 1)")
    source.start({"table.include.list": ".*same,.*wider", "column.exclude.list": ".*wider.n"})
    source.stop()
    source.sql("insert into fresh values (1, 1)")
    source.resume()
    assert source.rows("added", 1) == source.rows("wider", 2)[1:] == [{"id": 1, "n": 1}]
    source.sql("alter table same add x int default 7")
    assert source.rows("same", 2) == [{"id": 1, "n": 1}, {"id": 1, "n": 1, "x": 7}]
    assert source.lacking() == set()


def test_an_added_table_without_a_key_stops_the_task(source):
    source.sql("create table t (id int primary key); create table log (id int); insert into log values (1)")
    source.start({"table.exclude.list": ".*log"})
    source.stop()
    source.resume()
    assert "missing-rows" in source.worker.failure(source.name)
    source.resume({"barnabas.accept.losses": "missing-rows"})
    source.sql("insert into log values (2)")
    assert source.rows("log", 1) == [{"id": 2}]


def test_an_incremental_snapshot_reads_equal_and_null_keys(source):
    rows = ", ".join(f"({id}, {['null', repr('a'), repr('A'), repr('b')][id % 4]}, {id % 3}.1)" for id in range(20))
    for table, key in [("keyless", ""), ("keyed", "primary key")]:
        source.sql(f"create table {table} (id int {key}, a varchar(3), f float4); insert into {table} values {rows}")
    source.sql("create table blank (id int, a int unique); insert into blank values (0, null), (1, null)")
    keys = {"message.key.columns": ".*keyless:f,a", "incremental.snapshot.chunk.size": 3}
    source.start(keys | {"snapshot.mode": "no_data"})
    source.snapshot(1, "keyless")
    source.snapshot(2, "keyed", {"surrogate-key": "a"})
    source.snapshot(3, "blank")
    for table, count in [("blank", 2), ("keyless", 20), ("keyed", 20)]:
        assert sorted(row["id"] for row in source.rows(table, count)) == list(range(count))
    source.worker.warning(source.name, "blank has a null in the unique key")


def changes(is_postgres):
    """By the name of a table with one row: its DDL, where `@` is the name, and `lack` if it gives a warning."""

    def retype(column, kind):
        return f"alter table @ alter {column} type {kind}" if is_postgres else f"alter table @ modify {column} {kind}"

    wider = [("id", "bigint"), ("n", "decimal(14, 2)"), ("d", "decimal(9, 4)"), ("s", "text")]
    shared = {
        "wider": ("; ".join(retype(*pair) for pair in wider), ""),
        "to_text": (retype("n", "varchar(20)"), ""),
        "to_time": (retype("day", "timestamp(3)" if is_postgres else "datetime(3)"), ""),
        "nullable": ("alter table @ add x varchar(9) default null; alter table @ alter n set default 1", ""),
        "later": ("alter table @ add x int; alter table @ alter x set default 1", "lack"),
        "fewer": ("alter table @ drop n; create unique index @_s on @ (s)", ""),
        "emptied": ("delete from @; alter table @ add x int default 1; insert into @ (id) values (2)", ""),
        "sibling": ("create table @2 (id int); alter table @2 add primary key (id); insert into @2 values (1)", ""),
        "constant": ("alter table @ add x int default 1", "lack"),
        "computed": ("alter table @ add x int default (1 + 1)", "lack"),
        "numbered": ("alter table @ add x serial", "lack"),
        "narrower": (retype("d", "decimal(5, 1)"), "lack"),
        "renamed": ("alter table @ rename column n to x", "lack"),
        "again": ("alter table @ drop n; alter table @ add n int", "lack"),
        "rekeyed": (
            f"alter table @ drop {'constraint @_pkey' if is_postgres else 'primary key'}, add primary key (n)",
            "lack",
        ),
        "recreated": ("drop table @; create table @ (id int primary key)", ""),
        "swapped": (
            "create table other (id int); insert into other values (5); drop table @; alter table other rename to @",
            "lack",
        ),
    }
    if not is_postgres:
        return shared | {
            "rebuilt": ("alter table @ force; alter table @ modify n int not null first", ""),
            "more_labels": ("alter table @ modify e enum('z', 'a', 'b')", ""),
            "relabelled": ("alter table @ modify e enum('A', 'b')", "lack"),
        }
    return shared | {
        "rebuilt": ("vacuum full @; alter table @ alter n set not null", ""),
        "more_labels": ("alter type @_e add value 'z' before 'a'", ""),
        "relabelled": ("alter type @_e rename value 'a' to 'A'", "lack"),
        "converted": ("alter table @ alter n type int using n * 100", "lack"),
    }


@pytest.mark.full
@pytest.mark.parametrize("is_stopped", [True, False])
def test_only_ddl_that_changes_existing_rows_is_a_gap(source, is_stopped):
    cases = changes(source.is_postgres)
    labels = "@_e" if source.is_postgres else "enum('a', 'b')"
    create = "create type @_e as enum ('a', 'b');" if source.is_postgres else ""
    create += f"create table @ (id int primary key, n int, d decimal(5, 2), s varchar(5), day date, e {labels});"
    create += "insert into @ values (1, 1, 1.25, 's', '2020-01-02', 'a');"
    source.sql("".join(create.replace("@", table) for table in cases))
    source.config |= {"table.exclude.list": ".*other", "snapshot.mode": "no_data"}
    source.start()
    if is_stopped:
        source.stop()
    for table, (statements, _) in cases.items():
        for statement in statements.replace("@", table).split(";"):
            source.sql(statement)
    if is_stopped:
        source.resume()
    expected = {table for table, (_, verb) in cases.items() if verb}
    until("the warnings", lambda: source.lacking() == expected)
    source.snapshot(1, "constant")
    until("one warning to go", lambda: source.lacking() == expected - {"constant"})


@pytest.mark.full
@pytest.mark.parametrize("source", ["postgres"], indirect=True)
def test_partitions_and_tables_that_join_a_publication_with_rows(source):
    publication = source.config["publication.name"]
    for table in ["grown", "joined", "shrunk"]:
        source.sql(f"create table {table} (id int primary key) partition by list (id)")
        source.sql(f"create table {table}_1 partition of {table} for values in (1); insert into {table} values (1)")
    source.sql(f"create publication {publication} for table grown, joined, shrunk with (publish_via_partition_root)")
    source.start({"table.exclude.list": r".*_\d", "snapshot.mode": "no_data"})
    add = f"alter publication {publication} add table"
    source.sql(
        f"""create table grown_2 partition of grown for values in (2); insert into grown values (2);
        create table joined_2 (id int primary key); insert into joined_2 values (2);
        alter table joined attach partition joined_2 for values in (2); alter table shrunk detach partition shrunk_1;
        create table early (id int); {add} early; insert into early values (1);
        create table late (id int); insert into late values (1); {add} late;
        create table young (id int); {add} young; insert into young values (1); alter table young add n int default 1"""
    )
    until("the warnings", lambda: source.lacking() == {"joined", "late", "young"})


@pytest.mark.full
def test_configured_losses_are_no_warnings_and_a_shared_topic_is_refused(source):
    moment = "timestamp" if source.is_postgres else "datetime"
    source.sql(f"create table t (id int primary key, d decimal(30, 2), at {moment}(6), s text)")
    source.sql("insert into t values (1, 19.99, '2020-01-02 03:04:05.006', 'ab')")
    modes = {"decimal.handling.mode": "double", "time.precision.mode": "connect", "skipped.operations": "t"}
    source.start(modes | {"column.truncate.to.2.chars": ".*t.s"})
    assert source.rows("t", 1) and source.warnings() == []
    for _ in range(2):
        source.sql("insert into t values (2, 9007199254740993, '2020-01-02 03:04:05.0067', 'abc'); truncate t")
    assert source.rows("t", 3) and source.warnings() == []
    source.sql("create table да (id int primary key); create table не (id int primary key)")
    source.worker.warning(source.name, f"share the topic {source.name}.{source.space}.__")
    assert "share the topic" in source.worker.validation_warnings(source.config)
    source.sql("insert into да values (1); insert into не values (1)")
    assert "name-collision" in source.worker.failure(source.name)


@pytest.mark.full
def test_a_snapshot_fails_at_a_column_without_permission(source):
    user = source.name
    source.sql("create table t (id int primary key, n int); insert into t values (1, 1)")
    if source.is_postgres:
        source.sql(f"create role {user} login replication password 'own-secret'")
        source.sql(f"create publication {source.config['publication.name']} for all tables")
    else:
        source.sql(f"create user {user} identified by 'own-secret'")
        source.sql(f"grant reload, replication slave, replication client on *.* to {user}")
    source.sql(f"grant select (id) on t to {user}")
    source.worker.put(source.name, source.config | {"database.user": user, "database.password": "own-secret"})
    assert "denied" in source.worker.failure(source.name)


@pytest.mark.full
def test_the_defaults_of_the_server_change_no_read(source):
    if source.is_postgres:
        kinds = "at timestamptz, b bytea"
        change = f"alter database {source.name} set"
        defaults = {"extra_float_digits": -10, "datestyle": "German", "bytea_output": "escape", "timezone": "Japan"}
    else:
        kinds = "at timestamp(6), b blob"
        change = "set global"
        defaults = {"sql_select_limit": 1, "max_sort_length": 64, "time_zone": "+09:00", "sql_mode": "ANSI"}
    source.sql(f"create table t (id int primary key, s text not null, f double precision, {kinds})")

    def insert(id):
        source.sql(f"insert into t values ({id}, '{'x' * 200}{9 - id}', 0.123456789012, '2020-01-02 09:00:00', 'ab')")

    try:
        for key, value in defaults.items():
            source.sql(f"{change} {key} = {value!r}")
        for id in range(3):
            insert(id)
        source.start({"incremental.snapshot.chunk.size": 1})
        insert(3)
        source.snapshot(1, "t", {"surrogate-key": "s"})
        rows = source.rows("t", 8)
    finally:
        for key in defaults:
            source.sql(f"{change} {key} = default")
    assert [row["id"] for row in rows] == [0, 1, 2, 3, 3, 2, 1, 0]
    assert {(row["f"], row["at"], row["b"]) for row in rows} == {
        (0.123456789012, "2020-01-02T00:00:00.000000Z", "YWI=")
    }


@pytest.mark.full
@pytest.mark.parametrize("source", ["postgres"], indirect=True)
def test_a_table_that_is_published_again_is_a_gap(source):
    publication = f"publication {source.config['publication.name']}"
    source.sql(f"create table t (id int primary key); insert into t values (1); create {publication} for table t")
    source.config["snapshot.mode"] = "no_data"
    source.start()
    source.stop()
    source.sql(f"alter {publication} drop table t; delete from t; alter {publication} add table t")
    source.resume()
    until("the warning", lambda: source.lacking() == {"t"})


@pytest.mark.parametrize("source", ["postgres"], indirect=True)
@pytest.mark.parametrize(
    "removal",
    [
        "truncate t0",
        pytest.param("drop table t0", marks=pytest.mark.full),
        pytest.param("alter table t detach partition t0", marks=pytest.mark.full),
    ],
)
def test_only_a_partition_that_loses_rows_stops_the_task(source, removal):
    source.sql("create table t (id int primary key) partition by list (id)")
    for id in range(5):
        source.sql(f"create table t{id} partition of t for values in ({id})")
    source.sql("insert into t values (0), (1); analyze t")
    source.config |= {"publish.via.partition.root": True, "table.include.list": "public.t"}
    source.start()
    source.stop()
    source.sql("vacuum full t0, t2")
    source.sql("drop table t3; alter table t detach partition t4; insert into t values (2)")
    source.resume()
    assert len(source.rows("t", 3)) == 3
    source.sql(removal)
    source.refusal("keep rows for which the log has no deletes")


@pytest.mark.parametrize(
    ("change", "words", "is_stopped"),
    [
        ("drop table t; create table t (id int primary key, n int)", "was replaced", False),
        ("alter table t rename to old; alter table other rename to t", "was replaced", True),
        ("alter table t drop KEY, add primary key (n)", "another key", False),
    ],
)
def test_old_rows_that_would_stay_in_a_copy_stop_the_task(source, change, words, is_stopped):
    for table in ["t", "other"]:
        source.sql(f"create table {table} (id int primary key, n int); insert into {table} values (1, 1)")
    source.config["table.exclude.list"] = ".*other,.*old"
    source.start()
    if is_stopped:
        source.stop()
    source.sql(change.replace("KEY", "constraint t_pkey" if source.is_postgres else "primary key"))
    source.sql("insert into t values (2, 2)")
    if is_stopped:
        source.resume()
    source.refusal(words)
    assert source.rows("t", 1) == [{"id": 1, "n": 1}]
    source.resume({"barnabas.accept.losses": "skipped-changes"})
    until("the next row", lambda: {"id": 2, "n": 2} in source.rows("t", 1))


def test_only_the_truncate_of_a_table_that_had_rows_stops_the_task(source):
    source.sql("create table blank (id int primary key); create table t (id int primary key)")
    source.start()
    source.sql("truncate blank; insert into t values (1)")
    assert source.rows("t", 1) == [{"id": 1}]
    source.sql("truncate t")
    source.refusal(".t was truncated")


def test_a_dropped_table_and_one_without_records_stop_nothing(source):
    for table in ["gone", "blank", "last"]:
        source.sql(f"create table {table} (id int primary key, n int)")
    source.sql("insert into gone values (1, 1)" + "; alter table gone replica identity full" * source.is_postgres)
    source.start()
    source.stop()
    source.sql("insert into gone values (2, 2); drop table gone; drop table blank")
    source.sql("create table blank (n int primary key); insert into blank values (1); insert into last values (1, 1)")
    source.resume()
    assert source.rows("last", 1) and source.rows("blank", 1) and source.warnings() == []
    assert [record.key() is None for record in source.kafka.records(f"{source.name}.{source.space}.gone")] == [
        False
    ] * 2


@pytest.mark.parametrize("source", ["mariadb"], indirect=True)
@pytest.mark.parametrize("more", [{}, {"column.exclude.list": r".*\.t\.mail"}])
def test_online_schema_changes_neither_stop_the_task_nor_leak(source, more):
    source.sql("create table t (id int primary key, mail text); insert into t values (1, 'a')")
    source.start(more)
    swaps = [
        ("_t_gho", "create table _t_del (id int); drop table _t_del; rename table t to _t_del, _t_gho to t"),
        ("_t_gho", "drop table _t_del; alter table t rename _t_del; alter table _t_gho rename t"),
        ("_t_new", "rename table t to _t_old, _t_new to t; drop table _t_old"),
        ("_t_new", "drop table t; rename table _t_new to t"),
    ]
    for step, (copy, swap) in enumerate(swaps):
        source.sql(f"create table {copy} like t; alter table {copy} add c{step} int default 7")
        source.sql(f"insert into {copy} (id, mail) select id, mail from t; {swap}")
        until("the new column", lambda step=step: source.rows("t", 1)[-1].get(f"c{step}") == 7)
    assert bool(source.kafka.records(f"{source.name}.{source.space}._t_gho")) != bool(more)


@pytest.mark.parametrize(
    "rename",
    [
        "alter table t drop n; alter table t rename column mail to contact; insert into t values (2, 'secret')",
        "alter table t rename to u; insert into u values (2, 2, 'secret')",
    ],
)
def test_a_rename_while_the_task_is_down_reveals_no_hidden_column(source, rename):
    source.sql("create table t (id int primary key, n int, mail text); insert into t values (1, 1, 'secret')")
    source.config["column.exclude.list"] = r".*\.t\.mail"
    source.start()
    source.stop()
    # The offset keeps its notes when a user sets it.
    path = f"/connectors/{source.name}/offsets"
    source.worker.ask("PATCH", path, source.worker.ask("GET", path))
    source.sql(rename)
    source.resume()
    source.refusal("but not under its new name")
    for table in "tu":
        records = source.kafka.records(f"{source.name}.{source.space}.{table}")
        assert not any(b"secret" in record.value() for record in records)
