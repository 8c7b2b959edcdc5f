"""How the source of MariaDB's and MySQL's changes goes on, and what it says when it cannot."""

import contextlib
import json
import subprocess

import pytest
from binlog_source import Source

from harness.process import until
from systems.mysql import MariaDb, MySql

SERVERS = ["mariadb", pytest.param("mysql", marks=pytest.mark.full)]


@pytest.fixture(params=SERVERS)
def source(request, kafka, worker, name):
    source = Source(request.getfixturevalue(request.param), kafka, worker, name)
    source.sql("create table t (id int primary key)")
    return source


def test_an_old_offset_reads_ddl_again_and_the_history_stays_right(source):
    # The key's column is renamed, which gives the records other keys.
    source.start({"snapshot.mode": "no_data", "barnabas.accept.losses": "skipped-changes"})
    start = source.offset()
    source.sql("insert into t values (1); alter table t add a int first; insert into t values (0, 2)")
    source.sql("alter table t change a id int, change id a int; insert into t values (3, 30)")
    assert source.ids("t", 3) == [1, 2, 3]
    source.stop()
    source.resume(offset=start)
    assert source.ids("t", 6) == [1, 2, 3] * 2
    source.stop()
    source.sql("insert into t values (4, 40)")
    source.resume()
    assert source.ids("t", 7) == [1, 2, 3] * 2 + [4]


def test_an_interrupted_snapshot_writes_the_changes_since_its_first_attempt(source):
    source.sql("insert into t values (1), (2)")
    source.start()
    assert source.ids("t", 2) == [1, 2]
    source.stop()
    unfinished = {**source.offset(), "snapshot": "INITIAL", "snapshot_completed": False}
    source.sql("delete from t where id = 1; alter table t add a int first; insert into t values (0, 3)")
    source.sql("alter table t add b int first")
    expected = [("r", 1), ("r", 2)]
    # The second round writes the DDL to the history again, after the definitions of the first round.
    for _ in range(2):
        source.resume(offset=unfinished)
        expected += [("d", 1), ("c", 3), ("r", 2), ("r", 3)]
        source.changes("t", len(expected))
        source.stop()
    source.sql("insert into t values (0, 0, 4)")
    source.resume()
    changes = source.changes("t", len(expected) + 1)
    assert [(change["op"], (change["after"] or change["before"])["id"]) for change in changes] == [*expected, ("c", 4)]


def test_an_offset_of_debezium_inside_a_transaction(source):
    source.start()
    source.stop()
    start = source.offset()
    source.sql("begin; insert into t values (1), (2); insert into t values (3), (4); insert into t values (5); commit")
    # BEGIN, a table map, rows, a table map, and then the second rows.
    source.resume(offset={**start, "event": 4, "row": 1})
    assert source.ids("t", 2) == [4, 5]
    assert source.changes("t", 2)[0]["source"]["file"] == source.server.sql("show binary logs")[-1][0]


@pytest.mark.full
def test_a_killed_connection_loses_and_repeats_nothing(source):
    source.start({"max.batch.size": 10})
    source.sql("begin;" + "".join(f"insert into t values ({n}), ({n + 1});" for n in range(0, 1000, 2)) + "commit")
    for _ in range(3):
        sql = "select id from information_schema.processlist where command like 'Binlog Dump%'"
        for (thread,) in until("the binlog's connection", lambda: source.server.sql(sql)):  # noqa: B023
            with contextlib.suppress(Exception):
                source.server.sql(f"kill {thread}")
    source.sql("insert into t values (1000)")
    assert source.ids("t", 1001) == list(range(1001))


def test_a_purged_binlog_is_told_and_when_needed_takes_a_snapshot(source):
    source.start()
    source.stop()
    source.sql("insert into t values (1)")
    source.purge()
    source.resume()
    assert "snapshot.mode=when_needed" in source.failure()
    source.stop()
    source.resume({"snapshot.mode": "when_needed"})
    assert [change["op"] for change in source.changes("t", 1)] == ["r"]


@pytest.mark.full
def test_a_lost_history_is_told_and_recovery_builds_it(source):
    source.start()
    source.stop()
    source.sql("insert into t values (1)")
    source.resume({"schema.history.internal.kafka.topic": f"{source.name}-new"})
    assert "snapshot.mode=recovery" in source.failure()
    source.stop()
    source.resume({"snapshot.mode": "recovery"})
    assert [change["op"] for change in source.changes("t", 1)] == ["c"]


@pytest.mark.full
@pytest.mark.parametrize(
    ("sql", "message"),
    [
        ("set binlog_format = STATEMENT; insert into t values (2, 2)", "binlog_format=ROW"),
        ("set binlog_row_image = MINIMAL; update t set a = 2", "binlog_row_image=FULL"),
        ("xa start 'x'; update t set a = 2; xa end 'x'; xa prepare 'x'; xa rollback 'x'", "XA ROLLBACK"),
        ("set sql_log_bin = 0; alter table t add b int; set sql_log_bin = 1; update t set a = 2", "3 columns"),
    ],
)
def test_changes_that_cannot_be_followed_stop_the_task(source, sql, message):
    source.sql("alter table t add a int")
    source.start()
    source.sql("xa start 'y'; insert into t values (1, 1); xa end 'y'; xa prepare 'y'; xa commit 'y'")
    assert source.ids("t", 1) == [1]
    source.sql(sql)
    assert message in source.failure()


def test_validation_names_the_fault(source):
    def problem(settings):
        return json.dumps(source.worker.problems(source.config(settings)))

    assert problem({}) == "{}"
    denied = problem({"database.password": "wrong-secret"})
    assert "Access denied" in denied and "wrong-secret" not in denied
    source.sql("set global binlog_row_image = NOBLOB")
    try:
        assert "binlog_row_image=NOBLOB" in problem({})
    finally:
        source.sql("set global binlog_row_image = FULL")


@pytest.mark.full
def test_a_user_without_reload_locks_the_tables(source):
    rights = "select, lock tables, replication slave, replication client"
    source.sql(
        f"create user {source.name} identified by 'p'; grant {rights} on *.* to {source.name}; insert into t values (1)"
    )
    source.start({"database.user": source.name, "database.password": "p"})
    source.sql("insert into t values (2)")
    assert source.ids("t", 2) == [1, 2]


def follow(replica, primary):
    replica.script(
        f"change master to master_host = '127.0.0.1', master_port = {primary.port}, master_use_gtid = slave_pos, "
        f"master_user = '{primary.login}', master_password = '{primary.password}'; start slave"
    )


@pytest.mark.full
@pytest.mark.parametrize("outcome", ["catches up", "diverges", "is reset"])
def test_a_replica_of_mariadb_that_is_behind_is_waited_for(outcome, folder, kafka, worker, name):
    options = ["--server-id=2", "--log-slave-updates"]
    with MariaDb(folder / "primary") as primary, MariaDb(folder / "replica", options) as replica:
        follow(replica, primary)
        source = Source(primary, kafka, worker, name)
        source.sql("create table t (id int primary key)")
        source.start()
        until("the replica", lambda: replica.sql("select 1 from information_schema.tables where table_name = 't'"))
        replica.sql("stop slave")
        source.sql("insert into t values (1)")
        source.ids("t", 1)
        source.stop()
        source.sql("insert into t values (2)")
        source.resume({"database.port": replica.port})
        assert source.retry("has not reached")["state"] == "RUNNING"
        if outcome == "catches up":
            replica.sql("start slave")
            assert source.ids("t", 2) == [1, 2]
        else:
            own = "insert into t values (3); insert into t values (4)"
            replica.script(own if outcome == "diverges" else "reset slave all", name)
            assert "snapshot.mode=when_needed" in source.permanent_failure()


@pytest.mark.full
def test_a_server_without_a_binlog_fails_for_good_unless_it_is_read_only(folder, kafka, worker, name):
    with MariaDb(folder / "server") as server:
        usual = server.arguments

        def restart(*options):
            server.stop()
            server.arguments = [*usual, *options]
            server.start()

        source = Source(server, kafka, worker, name)
        source.sql("create table t (id int primary key)")
        source.start()
        restart("--skip-log-bin", "--read-only")
        source.retry("log_bin=OFF")
        restart()
        source.sql("insert into t values (1)")
        assert len(kafka.records(f"{name}.{name}.t", 1)) == 1
        restart("--skip-log-bin")
        until("a permanent failure", lambda: any(job.get("permanent") for job in worker.jobs(name)))
        assert "log_bin=OFF" in source.failure()


def test_a_wrong_checksum_fails_for_good(source):
    source.sql("alter table t add text text; flush binary logs")
    source.start()
    source.stop()
    compression = "" if source.is_mariadb else "set binlog_transaction_compression = on;"
    source.sql(f"{compression} insert into t values (1, repeat('x', 1000))")
    file, size, *_ = source.server.sql("show binary logs")[-1]
    source.sql(f"{compression} insert into t values (2, repeat('y', 1000))")
    end = source.server.sql("show binary logs")[-1][1]
    # Other tests of this server must not read the damaged file.
    source.sql("flush binary logs")
    path = source.server.folder / "data" / file
    data = bytearray(path.read_bytes())
    # zstd would notice most changes of a compressed transaction, but not one of its checksum.
    data[data.index(b"y" * 1000, size) if source.is_mariadb else end - 1] ^= 1
    path.write_bytes(data)
    source.resume()
    assert "wrong checksum" in source.permanent_failure()
    records = source.kafka.records(f"{source.name}.{source.name}.t")
    assert 2 not in [json.loads(record.value())["payload"]["after"]["id"] for record in records]
    assert source.offset()["file"] == file and source.offset()["pos"] <= size


def test_the_keys_of_debezium_1(source):
    name = source.name
    source.sql("alter table t add secret int; create table other (id int); insert into other values (1)")
    old = {
        "topic.prefix": "database.server.name",
        "database.include.list": "database.whitelist",
        "schema.history.internal.kafka.topic": "database.history.kafka.topic",
        "schema.history.internal.kafka.bootstrap.servers": "database.history.kafka.bootstrap.servers",
    }
    filters = {"table.blacklist": f"{name}.other", "column.blacklist": f"{name}.t.secret"}
    config = {old.get(key, key): value for key, value in source.config(filters).items()}
    source.sql("insert into t values (1, 1)")
    source.worker.run_connector(name, config)
    until("the end of the snapshot", lambda: "file" in (offset := source.offset()) and "snapshot" not in offset)
    source.stop()
    source.sql("insert into other values (2); insert into t values (2, 2)")
    source.resume()
    assert source.rows("t", 2) == [{"id": 1}, {"id": 2}]
    assert source.kafka.records(f"{name}-history") and not source.kafka.records(f"{name}.{name}.other")
    source.worker.note(name, '"database.server.name" is an old name. Write "topic.prefix"')


@pytest.mark.full
@pytest.mark.parametrize(("retention", "is_at_risk"), [(2**63 - 1, False), (604_800_000, True)])
def test_the_history_may_have_the_retention_that_debezium_gives_it(source, retention, is_at_risk):
    source.kafka.create(f"{source.name}-history", config={"retention.ms": str(retention)})
    source.start()
    assert ["may lose the schema history" in text for text in source.warnings()] == [True] * is_at_risk


@pytest.mark.full
@pytest.mark.parametrize("kind", [MariaDb, MySql])
def test_it_goes_on_at_a_replica_inside_a_transaction(kind, folder, kafka, worker, name):
    # The replica cuts the rows into other events than the primary.
    options = ["--server-id=2", "--log-slave-updates", "--log-bin=other", "--binlog-row-event-max-size=256"]
    with kind(folder / "primary") as primary, kind(folder / "replica", options) as replica:
        if kind is MariaDb:
            follow(replica, primary)
        else:
            replica.script(
                f"change replication source to source_host = '127.0.0.1', source_port = {primary.port}, source_ssl = 1, "
                f"source_auto_position = 1; start replica user = '{primary.login}' password = '{primary.password}'"
            )
        source = Source(primary, kafka, worker, name)
        source.sql("create table t (id int primary key)")
        source.start()
        source.stop()
        start = source.offset()
        source.sql(f"insert into t values {', '.join(f'({n})' for n in range(200))}")
        gtid = primary.sql("select @@gtid_binlog_pos" if kind is MariaDb else "select @@gtid_executed")[0][0]
        source.sql("alter table t add a int first; insert into t values (0, 200)")
        until("the replica", lambda: replica.sql("select 1 from information_schema.columns where column_name = 'a'"))
        primary.kill()
        inside = {**start, "event": 2, "row": 150, "open_gtid": gtid.replace(":1-", ":")}
        source.resume({"database.port": replica.port}, inside)
        assert source.ids("t", 51) == list(range(150, 201))
        source.stop()
        replica.sql(f"insert into {name}.t values (0, 201)")
        source.resume()
        assert source.ids("t", 52) == list(range(150, 202))


@pytest.mark.full
def test_mysql_without_gtids_and_with_names_in_lower_case(folder, kafka, worker, name):
    with MySql(folder / "mysql", ["--gtid-mode=OFF", "--lower-case-table-names=1"]) as server:
        source = Source(server, kafka, worker, name)
        source.start()
        source.sql("create table T (id int primary key); insert into t values (1)")
        assert source.ids("t", 1) == [1]
        source.stop()
        assert "gtids" not in source.offset()
        source.sql("flush binary logs; alter table `T` add a int first; insert into t values (0, 2)")
        source.resume()
        assert source.ids("t", 2) == [1, 2]
        server.kill()
        server.start()
        source.sql("insert into t values (0, 3)")
        assert source.ids("t", 3) == [1, 2, 3]


@pytest.mark.full
def test_tls_with_a_client_certificate(folder, certificates, kafka, worker, name):
    files = [
        f"--ssl-ca={certificates.authority}",
        f"--ssl-cert={certificates.server}",
        f"--ssl-key={certificates.server_key}",
    ]
    export = ["-export", "-in", certificates.client, "-inkey", certificates.client_key, "-passout", "pass:store"]
    subprocess.run(["openssl", "pkcs12", *export, "-out", folder / "client.p12"], check=True)
    with MariaDb(folder / "mariadb", [*files, "--bind-address=127.0.0.1,127.0.0.2"]) as server:
        source = Source(server, kafka, worker, name)
        source.sql("create user tls identified by 'p' require x509; grant all on *.* to tls; create table t (id int)")
        anonymous = {"database.user": "tls", "database.password": "p", "database.ssl.mode": "verify_identity"}
        anonymous["database.ssl.truststore"] = certificates.authority
        good = {**anonymous, "database.ssl.keystore": folder / "client.p12", "database.ssl.keystore.password": "store"}
        stranger = {"database.ssl.truststore": certificates.client}
        other_name = {"database.hostname": "127.0.0.2"}
        for settings, is_accepted in [
            (anonymous, False),
            ({**good, "database.ssl.mode": "disabled"}, False),
            ({**good, **stranger}, False),
            ({**good, **stranger, "database.ssl.mode": "verify_ca"}, False),
            ({**good, **stranger, "database.ssl.mode": "required"}, True),
            ({**good, **other_name}, False),
            ({**good, **other_name, "database.ssl.mode": "verify_ca"}, True),
        ]:
            assert (worker.problems(source.config(settings)) == {}) == is_accepted, settings
        source.start(good)
        source.sql("insert into t values (1)")
        assert source.ids("t", 1) == [1]


@pytest.mark.full
@pytest.mark.parametrize("mode", ["disabled", "required"])
def test_the_binlog_s_connection_logs_in_when_mysql_has_forgotten_the_password(mode, mysql, kafka, worker, name):
    source = Source(mysql, kafka, worker, name)
    source.sql(f"create user {name} identified by 'p'; grant all on *.* to {name}; create table t (id int primary key)")
    source.start({"database.user": name, "database.password": "p", "database.ssl.mode": mode})
    sql = f"select id from information_schema.processlist where user = '{name}' and command like 'Binlog Dump%'"
    ((thread,),) = until("the binlog's connection", lambda: mysql.sql(sql))
    # The connection for queries stays, so only the new one finds the server's cache empty.
    source.sql(f"flush privileges; kill {thread}; insert into t values (1)")
    assert source.ids("t", 1) == [1]
