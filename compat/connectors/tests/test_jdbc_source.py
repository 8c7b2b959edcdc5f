"""The JDBC source reads every row, or its status says what it has missed."""

import contextlib
import json
import time

import pytest

from harness.process import until
from systems.sql import SOURCE, Database

full = pytest.mark.full
SERVERS = ["postgres", "mariadb", "mysql"]
TIMESTAMP = {"mode": "timestamp", "timestamp.column.name": "at"}
BOTH = TIMESTAMP | {"mode": "timestamp+incrementing"}


class Source:
    """A source of the table `t`."""

    def __init__(self, database, kafka, worker):
        self.database = database
        self.kafka = kafka
        self.worker = worker
        self.name = database.name
        self.sql = database.sql
        self.is_mysql = database.kind == "mysql"
        self.time = "datetime(3)" if self.is_mysql else "timestamp(3)"
        self.sql(f"create table t (id serial primary key, at {self.time} not null default '2020-01-01')")
        self.sql("insert into t (id) values (default)")

    def start(self, more=()):
        own = {"mode": "incrementing", "topic.prefix": self.name, "poll.interval.ms": 50}
        own |= {"value.converter": "JsonConverter", "value.converter.decimal.format": "NUMERIC"}
        self.worker.run_connector(self.name, self.database.config(SOURCE) | own | dict(more))

    def rows(self, count=0):
        return [json.loads(record.value())["payload"] for record in self.kafka.records(f"{self.name}t", count, 30)]

    def ids(self, count):
        return sorted(row["id"] for row in self.rows(count))

    def warnings(self):
        return " ".join(text for job in self.worker.jobs(self.name) for text in job.get("warnings", []))

    def warns(self, words):
        until(words, lambda: words in self.warnings(), 30)

    def is_quiet(self):
        time.sleep(2)
        return not self.warnings()

    def commit_late(self, at):
        """The row 2 commits after the row 3."""
        with contextlib.closing(self.database.server.connect(self.name)) as slow, slow.cursor() as cursor:
            cursor.execute("begin")
            cursor.execute(f"insert into t (at) values ({at})")
            self.sql(f"insert into t (at) values ({at})")
            time.sleep(1)
            cursor.execute("commit")

    def now(self, hours):
        utc = "utc_timestamp(3)" if self.is_mysql else "now() at time zone 'UTC'"
        return f"{utc} + interval '{hours}' hour"

    def reader(self):
        """The keys of a user who may only read `t`."""
        self.sql(f"create user {self.name} {'identified by' if self.is_mysql else 'password'} 'own-secret'")
        self.sql(f"grant select on t to {self.name}")
        return {"connection.user": self.name, "connection.password": "own-secret"}


@pytest.fixture
def source(request, kafka, worker, name):
    return Source(Database(request.getfixturevalue(request.param), name), kafka, worker)


def on(*servers):
    return pytest.mark.parametrize("source", servers, indirect=True)


@on("postgres", pytest.param("mariadb", marks=full))
@pytest.mark.parametrize("mode", [pytest.param({}, marks=full), BOTH], ids=["numbers", "times"])
def test_the_delay_waits_for_a_late_commit_west_of_utc(source, mode):
    source.start(mode | {"timestamp.delay.interval.ms": 4000})
    source.ids(1)
    source.commit_late(source.now(-5))
    assert source.ids(3) == [1, 2, 3] and not source.warnings()


@full
@on(*SERVERS)
@pytest.mark.parametrize("mode", [{}, TIMESTAMP, BOTH], ids=["numbers", "times", "both"])
def test_a_late_commit_without_a_delay_is_reported(source, mode):
    source.start(mode)
    source.ids(1)
    source.commit_late(source.now(0))
    source.warns("behind the offset")


@full
@on(*SERVERS)
@pytest.mark.parametrize("mode", [{}, BOTH], ids=["numbers", "times"])
def test_updates_and_deletes_are_no_gap(source, mode):
    source.sql("insert into t (id) values (default), (default), (default)")
    source.start(mode)
    source.ids(4)
    for change in ["update t set at = '2021-01-01' where id = 2", "delete from t where id > 1", "delete from t"]:
        source.sql(change)
        assert source.is_quiet(), source.warnings()


@full
@on("postgres", "mariadb")
def test_a_query_with_a_join_a_limit_and_a_delay_is_read_whole(source):
    source.sql("create table items as select 1 as parent, 1 as n union select 1, 2 union select 1, 3")
    query = {"query": "select t.*, n from t join items on parent = t.id -- comment", "query.suffix": "LIMIT 2"}
    source.start(
        query
        | {"topic.prefix": f"{source.name}t", "incrementing.column.name": "id", "timestamp.delay.interval.ms": 100}
    )
    assert source.is_quiet(), source.warnings()
    assert sorted(row["n"] for row in source.rows(3)) == [1, 2, 3]


@full
@on(*SERVERS)
def test_a_user_with_only_select_learns_of_a_restarted_counter(source):
    source.sql("insert into t (id) values (default), (default)")
    source.start(source.reader())
    source.ids(3)
    source.sql("truncate t" if source.is_mysql else "truncate t restart identity")
    source.sql("insert into t (id) values (default)")
    source.warns("below the offset")


@full
@on("postgres", "mariadb")
def test_rows_without_a_time_or_east_of_utc_are_reported_while_they_exist(source):
    source.sql(f"alter table t add changed {source.time}")
    invalid = "0000-00-00" if source.is_mysql else "-infinity"
    source.sql(f"insert into t (changed) values ('{invalid}'), ({source.now(8)})")
    source.start(BOTH | {"timestamp.column.name": "changed", "validate.non.null": False})
    source.warns("in changed, id: 2.")
    source.warns("Set db.timezone")
    source.sql("update t set changed = at")
    assert source.ids(3) == [1, 2, 3]
    until("no warning", lambda: not source.warnings())


@full
@on("postgres", "mariadb")
@pytest.mark.parametrize("mode", ["incrementing", "bulk"])
def test_a_changed_column_is_read_with_its_new_type(source, mode):
    source.sql("alter table t add price integer")
    source.start({"mode": mode})
    source.ids(1)
    source.sql(
        f"alter table t {'modify price' if source.is_mysql else 'alter price type'} numeric(6, 2), add n integer"
    )
    source.sql("insert into t (price, n) values (19.99, 7)")
    until("the row", lambda: any((row["price"], row.get("n")) == (19.99, 7) for row in source.rows()), 30)


@full
@on("postgres")
def test_the_offset_keeps_its_instant_when_the_column_gets_a_zone(source):
    source.start(BOTH | {"db.timezone": "Asia/Shanghai"})
    source.ids(1)
    source.sql("alter table t alter at type timestamptz using at at time zone 'Asia/Shanghai'")
    source.sql("insert into t (at) values ('2020-01-01 00:00:01+08')")
    assert source.ids(2) == [1, 2] and source.is_quiet()


@full
@on("postgres")
def test_tables_that_would_share_an_offset_or_a_topic_are_reported(source):
    source.sql('create schema a; create schema "a.b"; create table a."b.c" (like t); create table "a.b".c (like t)')
    source.start({"incrementing.column.name": "id", "table.poll.interval.ms": 100})
    source.warns("share an offset")
    source.sql("create table a.t (like t)")
    assert "would share a topic" in source.worker.failure(source.name)


@full
@on("mariadb", "mysql")
def test_hidden_columns_and_tables_are_reported(source):
    login = source.reader()
    for table in ["dropped", "revoked"]:
        source.sql(f"create table {table} like t")
        source.sql(f"grant select on {table} to {source.name}")
    source.sql("alter table t add note text invisible")
    source.start(login | {"table.poll.interval.ms": 100, "poll.interval.ms": 60_000})
    source.warns("are not read: note.")
    source.sql("drop table dropped")
    source.sql(f"revoke select on revoked from {source.name}")
    source.warns("`revoked` is no longer read")
    assert "`dropped` is no longer read" not in source.warnings()


@full
@on("mariadb")
def test_a_zero_date_is_counted(source):
    source.sql("alter table t add day date default '0000-00-00'")
    source.start()
    assert source.rows(1)[0]["day"] is None
    source.warns("Zero dates")


@full
@on("mariadb")
def test_the_servers_row_limit_cuts_no_query(source):
    source.sql("insert into t (id) select seq from seq_2_to_20")
    source.sql("set global sql_select_limit = 5")
    try:
        source.start(TIMESTAMP)
        assert source.ids(20) == list(range(1, 21))
    finally:
        source.sql("set global sql_select_limit = default")


@full
@on(*SERVERS)
def test_now_in_a_view_is_in_the_configured_zone(source):
    source.sql("alter table t rename to base")
    source.sql("create view t as select id, localtimestamp(3) as polled from base")
    source.start({"mode": "bulk", "table.types": "VIEW", "db.timezone": "Asia/Shanghai"})
    assert abs(source.rows(1)[0]["polled"] / 1000 - time.time()) < 600


@full
@on("postgres", "mariadb")
def test_a_required_column_that_the_rows_read_lack_is_reported(source):
    source.start()
    source.ids(1)
    source.sql("alter table t add note integer")
    assert source.is_quiet()
    source.sql("alter table t add amount integer not null default 7")
    source.warns("lack the new column amount")


@full
@on("mariadb", "mysql")
def test_a_zero_timestamp_is_reported(source):
    source.sql("alter table t modify at timestamp not null")
    source.sql("insert ignore into t (at) values (0)")
    source.start(BOTH)
    source.warns("in at, id: 1.")
    assert source.ids(1) == [1]


@full
@on("postgres", "mariadb")
def test_the_checks_do_not_scan_a_table_with_an_index(source):
    numbers = "seq_1_to_200000" if source.is_mysql else "generate_series(1, 200000) seq"
    source.sql("drop table t")
    source.sql("create table t (id int not null, at timestamp not null)")
    source.sql(f"insert into t select seq, '2020-01-01' from {numbers}")
    source.sql("create index by_time on t (at)")
    source.sql("analyze table t" if source.is_mysql else "analyze t")

    def rows_scanned():
        if source.is_mysql:
            return sum(int(count) for _, count in source.sql("show global status like 'Handler_read%next'"))
        return source.sql("select seq_tup_read from pg_stat_user_tables")[0][0]

    source.start(BOTH | {"timestamp.initial": 1700000000000, "incrementing.column.name": "id"})
    assert source.is_quiet()
    before = rows_scanned()
    assert source.is_quiet() and source.is_quiet() and rows_scanned() - before < 200_000
