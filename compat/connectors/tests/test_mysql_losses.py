"""The source of MariaDB's and MySQL's changes writes the right rows, or its status says why it cannot."""

import base64
import contextlib
import json
import shutil
import ssl
import subprocess
import urllib.request

import pytest
from binlog_source import Source

from harness.kafka import BINARY
from harness.process import free_port, is_listening, secure_cluster, start_node, until
from systems.mysql import MariaDb, MySql, MySql57


@pytest.fixture(params=["mariadb", pytest.param("mysql", marks=pytest.mark.full)])
def source(request, kafka, worker, name):
    source = Source(request.getfixturevalue(request.param), kafka, worker, name)
    source.sql("create table t (id int primary key)")
    return source


def validate(source, settings=None):
    """The text of a validation's answer."""
    config = {key: str(value) for key, value in source.config(settings).items()}
    path = f"/connector-plugins/{config['connector.class']}/config/validate"
    return json.dumps(source.worker.ask("PUT", path, {"name": "trial", **config}))


def operations(source, count):
    return [(change["op"], (change["after"] or change["before"])["id"]) for change in source.changes("t", count)]


def test_nulls_stay_null(source):
    columns = (
        "id int primary key, a timestamp null default current_timestamp, b datetime default now(), c int not null null"
    )
    counter = "int serial default value null" if source.is_mariadb else "serial null"
    create = f"({columns}, n {counter})"
    insert = "values (1, null, null, null, 1)"
    source.sql(f"create table early {create}; insert into early {insert}; update early set n = null")
    source.sql(
        "create table unlogged (id int primary key, a int not null); create table five (id int, a int default 5)"
    )
    source.start()
    source.sql(f"create table late {create}; insert into late {insert}; update late set n = null")
    source.sql("set sql_log_bin = 0; alter table unlogged modify a int")
    source.sql("insert into unlogged values (1, null)")
    nulls = {"id": 1, "a": None, "b": None, "c": None, "n": None}
    assert source.rows("early", 1)[0] == source.rows("late", 2)[1] == nulls
    assert source.rows("unlogged", 1) == [{"id": 1, "a": None}]
    source.sql("insert into five values (1, null)")
    assert source.rows("five", 1) == [{"id": 1, "a": None}]


def test_the_converter_gives_booleans_in_snapshots_and_changes(source):
    source.sql("alter table t add a boolean not null default true, add b tinyint(1), add n tinyint(1)")
    source.sql("insert into t values (1, true, null, 5)")
    converter = "io.debezium.connector.binlog.converters.TinyIntOneToBooleanConverter"
    settings = {"converters": "flag", "flag.type": converter, "flag.selector": f"{source.name}.t.[ab]"}
    assert "flag." not in source.worker.validation_warnings(source.config(settings))
    assert list(source.worker.problems(source.config(settings | {"flag.type": "a.Other"}))) == ["converters"]
    source.start(settings)
    source.sql("insert into t values (2, false, -1, 0)")
    values = source.values(f"{source.name}.{source.name}.t", 2)
    rows = [{"id": 1, "a": True, "b": None, "n": 5}, {"id": 2, "a": False, "b": True, "n": 0}]
    assert json.dumps([value["payload"]["after"] for value in values]) == json.dumps(rows)
    assert values[0]["schema"] == values[1]["schema"]
    assert values[0]["schema"]["fields"][1]["fields"][1]["default"] is True


def refusal(source, words):
    def has_refused():
        return any(job.get("permanent") and words in job["trace"] for job in source.worker.jobs(source.name))

    until(f"a refusal with {words}", has_refused)


def go_on(source, settings):
    source.stop()
    source.resume(settings)
    until("a new task", lambda: [job["state"] for job in source.worker.jobs(source.name)] == ["RUNNING"] * 2)


def test_values_that_would_change_stop_the_task_until_a_key_is_set(source):
    source.sql("alter table t add optional date, add required date not null, add hash bigint unsigned")
    source.start({"inconsistent.schema.handling.mode": "warn"})
    source.sql("set sql_mode = ''; insert into t values (1, '0000-00-00', '0001-01-01', 1)")
    assert source.rows("t", 1) == [{"id": 1, "optional": None, "required": -719162, "hash": 1}]
    source.sql("set sql_mode = ''; insert into t values (2, null, '0000-00-00', ~0)")
    refusal(source, "t.required has the zero date")
    source.resume({"barnabas.accept.losses": "invalid-date"})
    refusal(source, "bigint.unsigned.handling.mode=precise")
    go_on(source, {"bigint.unsigned.handling.mode": "long"})
    until("the row", lambda: source.rows("t", 1)[-1] == {"id": 2, "optional": None, "required": 0, "hash": -1})
    assert source.warnings() == []


def test_masks_that_would_leak_are_refused(source):
    source.sql("alter table t add mail text, add phone bigint")
    for key, entry, words in [
        ("column.exclude.list", "t.mail", "t.mail would reach the topic"),
        ("column.mask.with.3.chars", f"{source.name}.t.phone", "is not text"),
        ("column.exclude.list", f"{source.name}.t.id", "key would show it"),
    ]:
        assert words in str(source.worker.problems(source.config({key: entry})))


def test_a_cascade_from_a_table_that_is_not_captured_stops_the_task(mariadb, kafka, worker, name):
    source = Source(mariadb, kafka, worker, name)
    source.sql("create table t (id int primary key, n int); insert into t values (1, 1), (2, 2)")
    source.start({"table.include.list": f"{name}.child"})
    rule = "constraint up foreign key (id) references t (id) on delete cascade on update cascade"
    source.sql(f"create table child (id int primary key, {rule}); update t set n = 3")
    # No row has a child yet.
    source.sql("insert into t values (3, 3); delete from t where id = 3; insert into child values (1)")
    source.sql("insert into t values (3, 3); set foreign_key_checks = 0; delete from t where id = 3")
    source.sql("set foreign_key_checks = 1; insert into t values (4, 4); insert into child values (4)")
    assert source.ids("child", 2) == [1, 4]
    assert f"foreign key up of {name}.child" in validate(source)
    source.sql("update t set id = 5 where id = 1; insert into child values (2)")
    refusal(source, f"A key of {name}.t was changed")
    go_on(source, {"barnabas.accept.losses": "cascades"})
    until("the next row", lambda: source.ids("child", 1)[-1] == 2)


def test_patterns_that_match_nothing_are_warnings(source):
    table = f"{source.name}.t"
    settings = {
        "column.exclude.list": f"{table}.secret",
        "column.mask.hash.SHA-256.with.salt.pepper": f"{table}.mail",
        "message.key.columns": f"{table}:id,region",
        "snapshot.include.collection.list": f"{table},{source.name}.later",
    }
    columns = (
        f"matches {table}.secret in column.exclude.list, {table}.region in message.key.columns, "
        f"{table}.mail in column.mask.hash.*."
    )
    tables = f"In snapshot.include.collection.list, no captured table matches {source.name}.later."
    found = source.worker.validation_warnings(source.config(settings))
    assert columns in found and tables in found and "pepper" not in found
    source.start(settings)
    source.warning(columns)
    source.warning(tables)
    source.sql("alter table t add secret text, add mail text, add region int; create table later (id int)")
    until("the end of the warnings", lambda: not source.warnings())
    assert source.worker.validation_warnings(source.config()) == ""


def test_a_snapshot_at_each_start_follows_the_deletes_since_the_last_run(source):
    source.sql("insert into t values (1), (2)")
    source.start({"snapshot.mode": "always"})
    source.stop()
    source.sql("alter table t add a int first; delete from t where id = 1; alter table t drop a")
    source.resume()
    assert operations(source, 4) == [("r", 1), ("r", 2), ("d", 1), ("r", 2)]
    source.sql("insert into t values (3)")
    assert operations(source, 5)[4:] == [("c", 3)] and source.warnings() == []
    source.stop()
    source.sql("delete from t where id = 2")
    source.purge()
    source.resume()
    source.warning("no delete record")
    assert operations(source, 6)[5:] == [("r", 3)]


def test_labels_and_defaults_keep_their_emoji(source):
    def create(table, labels):
        return f"{table} e enum({labels}) collate utf8mb4_bin not null default '👎'"

    source.sql(create("alter table t add", "'👍', '👎', 'why?'") + ", add s set('a😀', 'b', 'c😀') charset utf16")
    rights = "select, reload, replication slave, replication client"
    source.sql(f"create user {source.name} identified by 'p'; grant {rights} on *.* to {source.name}")
    source.start({"database.user": source.name, "database.password": "p"})
    source.stop()
    # When the task reads the first rows, the server has the labels in another order.
    source.sql("insert into t values (1, '👍', 'c😀,a😀'), (2, 'why?', 'b')")
    source.sql(create("alter table t modify", "'👎', '👍', 'why?'") + "; insert into t values (3, '👍', '')")
    source.resume()
    assert [(row["e"], row["s"]) for row in source.rows("t", 3)] == [("👍", "a😀,c😀"), ("why?", "b"), ("👍", "")]
    field = source.values(f"{source.name}.{source.name}.t", 1)[0]["schema"]["fields"][1]["fields"][1]
    assert (field["default"], field["parameters"]["allowed"]) == ("👎", "👍,👎,why?")
    assert source.warnings() == []


def test_labels_that_a_history_has_lost_come_from_the_server(source):
    source.sql("alter table t add e enum('up👍', 'down👎')")
    source.start()
    source.stop()
    old = f"{source.name}-old"
    source.kafka.create(old)
    entries = [json.loads(record.value()) for record in source.kafka.records(f"{source.name}-history")]
    source.kafka.produce(old, [(None, json.dumps({**entry, "session": {}})) for entry in entries])
    source.sql("insert into t values (1, 'down👎')")
    source.resume({"schema.history.internal.kafka.topic": old})
    assert source.rows("t", 1) == [{"id": 1, "e": "down👎"}]


@pytest.mark.parametrize("size", [1, pytest.param(3_000_000, marks=pytest.mark.full)])
def test_rows_that_mariadb_logs_and_rolls_back_get_no_records(mariadb, kafka, worker, name, size):
    source = Source(mariadb, kafka, worker, name)
    source.sql("create table t (id int primary key, text longtext); create table other (n int) engine = MyISAM")
    source.start({"column.exclude.list": ".*text", "max.batch.size": 2})

    def insert(*ids):
        return "".join(f"insert into t values ({id}, repeat('x', {size}));" for id in ids)

    source.sql(f"begin; {insert(1, 2, 3, 4)} create temporary table scratch (n int); rollback; {insert(5)}")
    source.sql(
        f"begin; {insert(6)} savepoint a; {insert(7, 8, 9)} insert into other values (1); rollback to a; {insert(10)} commit"
    )
    source.sql(insert(11))
    source.sql(f"flush binary logs; begin; {insert(12, 13, 14, 15)} commit; {insert(16)}")
    assert source.ids("t", 9) == [5, 6, *range(10, 17)]


@pytest.mark.full
def test_tables_that_the_user_cannot_see_are_a_warning_or_refused(source):
    user = source.name
    source.sql(f"create table hidden (id int); create user {user} identified by 'own-secret'")
    source.sql(f"grant reload, replication slave, replication client on *.* to {user}; grant select on t to {user}")
    source.start({"database.user": user, "database.password": "own-secret"})
    source.warning(f"SELECT on all of {source.name},")
    assert "SELECT on all" in validate(source, {"table.include.list": f"{source.name}.*"})
    assert "SELECT on all" not in validate(source, {"table.include.list": f"{source.name}.t"})
    assert f"hides {source.name}.hidden from" in validate(source, {"table.include.list": f"{source.name}.hidden"})
    source.sql(f"grant select on {source.name}.* to {user}")
    assert "SELECT on all" not in validate(source)
    assert "hides unseen from" in validate(source, {"database.include.list": f"{source.name},unseen"})


def test_a_hidden_table_is_delivered_or_stops_the_task_at_its_first_lost_change(source):
    user = source.name
    source.sql(f"create table hidden (id int); create user {user} identified by 'own-secret'")
    source.sql(f"grant reload, replication slave, replication client on *.* to {user}; grant select on t to {user}")
    source.start({"database.user": user, "database.password": "own-secret"})
    source.sql("create table later (id int primary key); insert into later values (1)")
    assert source.ids("later", 1) == [1]
    source.sql("insert into hidden values (1); insert into t values (1)")
    refusal(source, "hidden has changed, but the server hides")
    go_on(source, {"table.exclude.list": ".*hidden"})
    assert source.ids("t", 1) == [1]
    source.sql("alter table later add n int default 7")
    assert "later lacks existing rows" in source.failure()


def test_rows_follow_the_row_metadata_after_unlogged_ddl(source):
    special = "u uuid, ip inet6, z text compressed" if source.is_mariadb else "u blob, z int as (id + 1)"
    source.sql(
        f"""alter table t add ({special}, j json, a text, b text, n int, d decimal(5, 1), at datetime, f float, old int,
        e enum('é', 'y') charset latin1, s set('é', 'y') charset utf16, c char(3) charset latin1,
        y year, bits bit(9), p point, later int unsigned, last text charset koi8r)"""
    )
    [(before,)] = source.server.sql("select @@binlog_row_metadata")
    source.sql("set global binlog_row_metadata = FULL")
    try:
        source.start({"decimal.handling.mode": "string", "time.precision.mode": "isostring"})
        source.sql("insert into t (id, e, s) values (1, 'é', 'é')")
        assert source.rows("t", 1)[0]["s"] == "é" and source.warnings() == []
        source.sql(
            """set sql_log_bin = 0; alter table t modify a text after b, modify n int unsigned, modify d decimal(9, 3),
            modify at datetime(6), modify f double, change old new int, modify e enum('x', 'é', 'y') charset latin1,
            modify s set('x', 'é', 'y') charset utf16, modify c char(3) charset cp1251"""
        )
        row = {"id": 2, "a": "a", "b": "b", "n": 2**32 - 1, "d": "1.234", "f": 0.123456789012, "new": 5}
        row |= {"e": "é", "s": "x,é", "c": "да", "later": 2**32 - 1, "last": "не"}
        source.sql(f"insert into t ({', '.join(row)}) values {tuple(row.values())}")
    finally:
        source.sql(f"set global binlog_row_metadata = {before}")
    found = source.rows("t", 2)[1]
    assert {name: found.get(name) for name in row} == row
    source.warning("columns b, a, n, d, at, f, new, e, s, c of")


def test_changes_without_events_stop_the_task(source):
    source.sql("create table parts (id int primary key) partition by hash (id) partitions 2")
    source.sql("create table child (id int, constraint up foreign key (id) references t (id) on delete cascade)")
    tables = {"table.include.list": rf"{source.name}\.(t|parts|child),{source.name}.later"}
    assert f"matches {source.name}.later" in validate(source, tables)
    assert "No table is captured" in validate(source, {"table.include.list": "t"})
    source.start(tables)
    source.warning(f"matches {source.name}.later")
    source.sql("create table later (id int); truncate later")
    until("the end of the warnings", lambda: not source.warnings())
    source.sql("alter table parts truncate partition p0; insert into parts values (1)")
    assert source.ids("parts", 1) == [1]
    source.sql("insert into t values (1); insert into child values (1); delete from t")
    if source.is_mariadb:
        refusal(source, f"foreign key up of {source.name}.child")
    else:
        assert [change["op"] for change in source.changes("child", 2)] == ["c", "d"]
    source.sql("alter table child drop foreign key up; alter table parts truncate partition p0, p1; truncate parts")
    source.resume({"max.batch.size": 100})
    refusal(source, f"TRUNCATE PARTITION may have removed rows of {source.name}.parts")
    source.resume({"barnabas.accept.losses": "skipped-changes"})
    refusal(source, "skipped.operations=none")


@pytest.mark.full
def test_a_time_limit_of_the_server_does_not_end_the_snapshot(source):
    source.sql("insert into t values (1), (2)")
    limit = "max_statement_time = 0.5" if source.is_mariadb else "max_execution_time = 500"
    key = "snapshot.select.statement.overrides"
    slow = {key: f"{source.name}.t", f"{key}.{source.name}.t": f"select id from {source.name}.t where not sleep(0.6)"}
    source.sql(f"set global {limit}")
    try:
        source.start(slow)
    finally:
        source.sql(f"set global {limit.split()[0]} = 0")
    assert source.ids("t", 2) == [1, 2]


@pytest.mark.full
def test_a_snapshot_that_keeps_failing_ends_for_good(source):
    key = "snapshot.select.statement.overrides"
    source.worker.put(source.name, source.config({key: f"{source.name}.t", f"{key}.{source.name}.t": "select nothing"}))
    assert "has failed 5 times" in source.permanent_failure()


@pytest.mark.full
def test_a_lock_that_keeps_timing_out_ends_for_good(source):
    with contextlib.closing(source.server.connect(source.name)) as other:
        other.query("lock tables t write")
        source.worker.put(source.name, source.config({"snapshot.lock.timeout.ms": 1000}))
        trace = source.permanent_failure()
    assert "has failed 5 times" in trace and "snapshot.lock.timeout.ms" in trace


@pytest.mark.full
@pytest.mark.parametrize("mode", ["initial", "initial_only", "no_data"])
def test_a_snapshot_that_stored_no_offset_is_caught_up_with(source, mode):
    source.sql("insert into t values (1), (2)")
    source.start({"snapshot.mode": mode})
    history = f"{source.name}-history"
    until("the note of the offset", lambda: b'"hasOffset":true' in source.kafka.records(history)[-1].value())
    source.stop()
    source.worker.ask("DELETE", f"/connectors/{source.name}/offsets")
    # This is what a worker leaves that dies before it stores an offset.
    crashed = f"{source.name}-crashed"
    source.kafka.create(crashed)
    source.kafka.produce(crashed, [(None, record.value()) for record in source.kafka.records(history)[:-1]])
    source.sql("delete from t where id = 1")
    source.resume({"schema.history.internal.kafka.topic": crashed})
    expected = [("d", 1)] if mode == "no_data" else [("r", 1), ("r", 2), ("d", 1), ("r", 2)]
    assert operations(source, len(expected)) == expected
    if mode == "initial":
        until("the note of the offset", lambda: b'"hasOffset":true' in source.kafka.records(crashed)[-1].value())
        source.stop()
        source.worker.ask("DELETE", f"/connectors/{source.name}/offsets")
        source.sql("insert into t values (3)")
        source.resume()
        assert operations(source, 6)[4:] == [("r", 2), ("r", 3)], "a user who deletes the offset starts anew"


def insert_each(source, ids):
    source.sql("".join(f"insert into t values ({id});" for id in ids))


def lose_three_rows(source, *options):
    """Stops the source after the rows 0 to 2, and starts its server from an older backup with these options."""
    server = source.server
    source.sql("create table t (id int primary key)")
    source.start()
    server.stop()
    shutil.copytree(server.folder / "data", server.folder / "backup")
    server.start()
    insert_each(source, range(3))
    assert source.ids("t", 3) == [0, 1, 2]
    source.stop()
    server.kill()
    shutil.rmtree(server.folder / "data")
    (server.folder / "backup").rename(server.folder / "data")
    server.arguments += options
    server.start()


@pytest.mark.full
@pytest.mark.parametrize("kind", [MariaDb, MySql])
def test_a_restore_with_another_name_of_the_binlog_is_a_warning(kind, folder, kafka, worker, name):
    with kind(folder / "server") as server:
        source = Source(server, kafka, worker, name)
        lose_three_rows(source, "--log-bin=other")
        insert_each(source, range(10, 20))
        source.resume()
        source.warning("another base name")


@pytest.mark.full
def test_a_snapshot_at_each_start_warns_of_a_restore(folder, kafka, worker, name):
    with MariaDb(folder / "server") as server:
        source = Source(server, kafka, worker, name)
        lose_three_rows(source)
        source.resume({"snapshot.mode": "always"})
        assert "restored" in source.warning("no delete record")
        insert_each(source, [10])
        assert source.ids("t", 4)[3:] == [10]


@pytest.mark.full
@pytest.mark.parametrize(("kind", "options"), [(MariaDb, []), (MySql, []), (MySql, ["--gtid-mode=OFF"])])
def test_a_restored_server_is_noticed_after_it_has_passed_the_offset(kind, options, folder, kafka, worker, name):
    with kind(folder / "server", options) as server:
        source = Source(server, kafka, worker, name)
        lose_three_rows(source)
        insert_each(source, range(10, 15))
        source.resume()
        assert "restored" in source.permanent_failure()
        source.stop()
        source.resume({"snapshot.mode": "when_needed"})
        source.warning("no delete record")
        assert source.ids("t", 8)[3:] == [10, 11, 12, 13, 14]
        insert_each(source, [15])
        assert source.ids("t", 9)[8:] == [15]


@pytest.mark.full
@pytest.mark.parametrize("kind", [MariaDb, MySql])
def test_a_replica_that_logs_nothing_and_a_binlog_filter_are_warnings(kind, folder, mariadb, kafka, worker, name):
    with kind(folder / "replica", ["--server-id=2", "--log-slave-updates=OFF", f"--binlog-ignore-db={name}"]) as server:
        source = Source(server, kafka, worker, name)
        rights = "select, reload, replication slave, replication client"
        source.sql(f"create table t (id int); create user reader identified by 'p'; grant {rights} on *.* to reader")
        source.settings = {"database.user": "reader", "database.password": "p"}
        assert "binlog-ignore-db" in str(worker.problems(source.config()))
        # The pattern does not name the database, so the server's option may be the user's filter.
        source.settings["database.include.list"] = f"{name}.*"
        assert "is a replica" not in validate(source)
        if kind is MariaDb:
            end = mariadb.sql("select @@gtid_binlog_pos")[0][0]
            source.sql(
                f"set global gtid_slave_pos = '{end}'; change master to master_host = '127.0.0.1', master_port = "
                f"{mariadb.port}, master_use_gtid = slave_pos, master_user = '{mariadb.login}', master_password = "
                f"'{mariadb.password}'; start slave"
            )
        else:
            source.sql(f"change replication source to source_host = '127.0.0.1', source_port = {mariadb.port}")
        until("the replica", lambda: "is a replica" in validate(source))
        assert "binlog-ignore-db" in validate(source)
        source.start(source.settings)
        source.warning("_updates=OFF")
        assert name in source.warning("binlog-ignore-db")


@pytest.mark.full
def test_mysql_5_7_with_a_certificate_and_labels_that_it_cannot_tell(folder, kafka, worker, name):
    key = folder / "key.pem"
    subprocess.run(["openssl", "genrsa", "-traditional", "-out", key, "2048"], check=True)
    subprocess.run(["openssl", "req", "-x509", "-key", key, "-subj", "/CN=db", "-out", folder / "db.pem"], check=True)
    with MySql57(folder / "mysql", [f"--ssl-cert={folder}/db.pem", f"--ssl-key={key}"]) as server:
        source = Source(server, kafka, worker, name)
        column = "e enum('up👍', 'down👎') charset utf8mb4"
        source.sql(f"create table t (id int primary key, {column})")
        assert "ECDHE" in json.dumps(worker.problems(source.config({"database.ssl.mode": "required"})))
        source.start()
        source.warning("not encrypted")
        source.sql("insert into t values (1, 1)")
        source.warning("ALTER TABLE ... MODIFY")
        source.sql(f"alter table t modify {column}; insert into t values (2, 2)")
        assert source.rows("t", 2)[1] == {"id": 2, "e": "down👎"}


@pytest.mark.full
def test_mariadb_s_old_format_of_times_is_read_or_refused(mariadb, kafka, worker, name):
    source = Source(mariadb, kafka, worker, name)
    source.sql("set global mysql56_temporal_format = off")
    try:
        source.sql("create table whole (a datetime, b time); create table fine (a datetime(6))")
    finally:
        source.sql("set global mysql56_temporal_format = on")
    source.start()
    source.sql("insert into whole values ('1970-01-02', '-00:00:01')")
    assert source.rows("whole", 1) == [{"a": 86_400_000, "b": -1_000_000}]
    source.sql("insert into fine values ('2016-12-21 17:57:16')")
    assert "mysql56_temporal_format" in source.permanent_failure()


@pytest.mark.full
def test_an_incremental_snapshot_with_awkward_keys(source):
    source.sql("create table signals (id varchar(64) primary key, type varchar(32), data text)")
    keys = {
        "float": ["0.1", "1.2345678", "1.2345679", "3e38"],
        "float(7, 3)": ["0.1", "0.101", "1234.567"],
        "double": ["-1e-300", "0.1", "0.30000000000000004"],
        "year": ["0", "1901", "2155"],
        "bit(64)": ["0", "9223372036854775808", "18446744073709551615"],
        "time(6)": ["'-838:59:59'", "'-00:00:00.000001'", "'100:00:00'"],
        "varchar(3) charset latin1": ["''", "'a'", "'Ö'", "'z'"],
    }
    for at, (kind, values) in enumerate(keys.items()):
        source.sql(f"create table k{at} (a {kind} primary key); insert into k{at} values ({'), ('.join(values)})")
    source.sql("create table nulls (a int unique); insert into nulls values (null), (1)")
    settings = {"signal.data.collection": f"{source.name}.signals", "incremental.snapshot.chunk.size": 1}
    source.start({**settings, "snapshot.mode": "no_data"})
    source.sql("""insert into signals values ('1', 'execute-snapshot', '{"data-collections": [".*"]}')""")
    assert source.rows("nulls", 2) == [{"a": 1}, {"a": None}]
    counts = {kind: len(source.rows(f"k{at}", 1)) for at, kind in enumerate(keys)}
    assert counts == {kind: len(values) for kind, values in keys.items()}


@pytest.mark.full
@pytest.mark.parametrize("names_brokers", [True, False])
def test_the_schema_history_uses_the_connectors_login_on_a_secured_node(mariadb, folder, name, names_brokers):
    rest = f"https://localhost:{free_port()}"
    lines = [f"connect.listeners={rest}", f"barnabas.console.listener=127.0.0.1:{free_port()}"]
    lines += [f"barnabas.schema.registry.listener=127.0.0.1:{free_port()}"]
    port = next(first for first in iter(free_port, None) if not is_listening(first + 1))
    admin = secure_cluster(BINARY, folder / "cluster", 1, port, lines)
    login = base64.b64encode(f"admin:{admin['sasl.password']}".encode()).decode()
    context = ssl.create_default_context(cafile=admin["ssl.ca.location"])

    def ask(path, body=None):
        headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
        data = body and json.dumps(body).encode()
        request = urllib.request.Request(f"{rest}/connectors{path}", data, headers, method="PUT" if body else "GET")
        with urllib.request.urlopen(request, context=context, timeout=60) as answer:
            return answer.read().decode()

    mariadb.sql(f"create database {name}")
    mariadb.script("create table t (id int primary key); insert into t values (1)", name)
    config = mariadb.source(name, admin["bootstrap.servers"], "MariaDbConnector") | {"database.include.list": name}
    if not names_brokers:
        del config["schema.history.internal.kafka.bootstrap.servers"]
    with start_node(BINARY, folder / "cluster/node-1.properties"):
        until("the connector", lambda: ask(f"/{name}/config", config), ignored=(OSError,))
        until("the row", lambda: f"{name}.{name}.t" in ask(f"/{name}/topics"))
