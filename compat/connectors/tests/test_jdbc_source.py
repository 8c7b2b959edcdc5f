"""The JDBC source reads every row, or it stops and says what it would miss."""

import contextlib
import json
import subprocess
import time

import pytest

from harness.kafka import BINARY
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

    def put(self, more=()):
        own = {"mode": "incrementing", "topic.prefix": self.name, "poll.interval.ms": 50}
        own |= {"value.converter": "JsonConverter", "value.converter.decimal.format": "NUMERIC"}
        self.worker.put(self.name, self.database.config(SOURCE) | own | dict(more))

    def start(self, more=()):
        self.put(more)
        until("the task", lambda: [job["state"] for job in self.worker.jobs(self.name)] == ["RUNNING"] * 2)

    def rows(self, count=0):
        return [json.loads(record.value())["payload"] for record in self.kafka.records(f"{self.name}t", count, 30)]

    def ids(self, count):
        return sorted(row["id"] for row in self.rows(count))

    def warnings(self):
        return " ".join(text for job in self.worker.jobs(self.name) for text in job.get("warnings", []))

    def warns(self, words):
        until(words, lambda: words in self.warnings(), 30)

    def fails(self, words):
        assert words in self.worker.failure(self.name)

    def is_quiet(self):
        time.sleep(2)
        return not self.worker.complaints(self.name)

    @contextlib.contextmanager
    def transaction(self, statement):
        with contextlib.closing(self.database.server.connect(self.name)) as slow, slow.cursor() as cursor:
            cursor.execute("begin")
            cursor.execute(statement)
            yield cursor
            cursor.execute("commit")

    def commit_late(self, at):
        """The row 2 commits after the row 3."""
        with self.transaction(f"insert into t (at) values ({at})"):
            self.sql(f"insert into t (at) values ({at})")
            time.sleep(1)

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


@on("postgres", "mariadb", pytest.param("mysql", marks=full))
@pytest.mark.parametrize("mode", [{}, pytest.param(TIMESTAMP, marks=full), BOTH], ids=["numbers", "times", "both"])
def test_a_user_with_only_select_waits_for_a_late_commit(source, mode):
    source.start(mode | source.reader())
    source.ids(1)
    source.commit_late(source.now(0))
    assert source.ids(3) == [1, 2, 3] and source.is_quiet()


@full
@on("postgres", "mariadb")
def test_a_long_writer_behind_a_query_is_named_and_a_delay_of_zero_passes_it(source):
    source.sql("create view v as select * from t")
    query = {"query": "select * from v", "topic.prefix": f"{source.name}t", "incrementing.column.name": "id"}
    source.start(query)
    source.ids(1)
    with source.transaction("insert into t (id) values (default)"):
        source.sql("insert into t (id) values (default)")
        until("the stall", lambda: "open transaction" in str(source.worker.jobs(source.name)))
        assert source.ids(1) == [1]
        source.start(query | {"timestamp.delay.interval.ms": 0})
        assert source.ids(2) == [1, 3]
    assert source.is_quiet()


@full
@on("postgres")
def test_a_transaction_that_writes_late_is_awaited_and_an_idle_one_only_for_a_while(source):
    source.start(BOTH)
    source.ids(1)
    with source.transaction("select 1") as slow:
        source.sql(f"insert into t (at) values ({source.now(0)})")
        time.sleep(1)
        slow.execute(f"insert into t (at) values ({source.now(0)})")
    assert source.ids(3) == [1, 2, 3]
    with source.transaction("select * from t"):
        source.sql(f"insert into t (at) values ({source.now(0)})")
        until("the row", lambda: len(source.rows()) == 4, 60)


@on("postgres", pytest.param("mariadb", marks=full))
def test_only_a_new_source_sends_fine_times_as_text(source):
    source.sql(f"alter table t add fine {source.time.replace('3', '6')}, add clock time(6)")
    source.sql("update t set fine = '2026-01-31 09:30:00.123456', clock = '23:59:59.000001'")
    source.start()
    row = {"id": 1, "at": 1577836800000, "fine": "2026-01-31T09:30:00.123456Z", "clock": "23:59:59.000001Z"}
    assert source.rows(1) == [row]

    source.worker.stop_connector(source.name)
    path = f"/connectors/{source.name}/offsets"
    (stored,) = source.worker.ask("GET", path)["offsets"]
    offsets = {"offsets": [stored | {"offset": {"incrementing": 0}}]}
    source.worker.ask("PATCH", path, offsets)
    source.worker.resume(source.name)
    assert source.rows(2) == [row, row]

    # These are the steps of a takeover.
    source.worker.stop_connector(source.name)
    source.worker.ask("DELETE", path)
    source.worker.ask("PATCH", path, offsets)
    source.worker.resume(source.name)
    assert source.rows(3)[2] == row | {"fine": 1769851800123, "clock": 86399000}
    source.warns("cut to milliseconds")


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
    # Such a user cannot read PostgreSQL's sequence, so there it is only a suspicion.
    (source.fails if source.is_mysql else source.warns)("below the offset")


@full
@on("postgres", "mariadb")
def test_rows_without_a_time_stop_the_task_and_those_east_of_utc_warn(source):
    source.sql(f"alter table t add changed {source.time}")
    invalid = "0000-00-00" if source.is_mysql else "-infinity"
    source.sql(f"insert into t (changed) values ('{invalid}'), ({source.now(8)})")
    config = BOTH | {"timestamp.column.name": "changed", "validate.non.null": False}
    source.put(config)
    source.fails("in changed, id: 1.")
    source.put(config | {"barnabas.accept.losses": "missing-rows"})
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
def test_hidden_columns_and_tables_stop_the_source(source):
    config = source.reader() | {"table.poll.interval.ms": 100, "poll.interval.ms": 60_000}
    for table in ["dropped", "revoked"]:
        source.sql(f"create table {table} like t")
        source.sql(f"grant select on {table} to {source.name}")
    source.sql("alter table t add note text invisible")
    source.put(config)
    source.fails("are not read: note.")
    source.start(config | {"barnabas.accept.losses": "omitted-field"})
    assert source.is_quiet()
    source.sql("drop table dropped")
    assert source.is_quiet()
    source.sql(f"revoke select on revoked from {source.name}")
    source.fails("`revoked` is no longer read")


@full
@on("mariadb")
def test_a_zero_date_becomes_null_only_with_consent(source):
    source.sql("alter table t add day date default '0000-00-00'")
    source.put()
    source.fails("zero date")
    source.start({"connection.url": f"{source.database.url}?zeroDateTimeBehavior=convertToNull"})
    assert source.rows(1)[0]["day"] is None and source.is_quiet()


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
def test_a_required_column_that_the_rows_read_lack_stops_the_task(source):
    source.start()
    source.ids(1)
    source.sql("alter table t add note integer")
    assert source.is_quiet()
    source.sql("alter table t add amount integer not null default 7")
    source.fails("lack the new column amount")


@full
@on("mariadb", "mysql")
def test_a_zero_timestamp_stops_the_task(source):
    source.sql("alter table t modify at timestamp not null")
    source.sql("insert ignore into t (at) values (0)")
    source.put(BOTH)
    source.fails("in at, id: 1.")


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


@on("postgres")
def test_the_check_before_an_upgrade_lists_a_bulk_source_until_it_has_chosen_its_times(source):
    command = [BINARY, "connectors", "check", "--connect-url", source.worker.url]
    bulk = {"mode": "bulk", "poll.interval.ms": 60_000}
    for config, is_listed in [({}, False), (bulk, True), (bulk | {"timestamp.granularity": "connect_logical"}, False)]:
        source.put(config)
        output = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        assert "upgrade steps" in output and (source.name in output) == is_listed


@on("postgres")
def test_a_granularity_keeps_connects_time_until_a_value_is_finer(source):
    source.sql("alter table t add clock time default '10:00:00.5'")
    source.start({"timestamp.granularity": "micros_long"})
    assert source.rows(1)[0]["clock"] == 36_000_500
    source.sql("insert into t (clock) values ('10:00:00.000001')")
    source.fails("barnabas.accept.losses=rounding")


@on("postgres")
@pytest.mark.parametrize("mode", ["bulk", "incrementing"])
def test_a_transform_gets_all_digits_of_a_time(source, mode):
    source.sql("alter table t add a timestamp, add b timestamp, add c timestamp")
    source.sql("update t set a = '2026-01-31 09:30:00.123456'; update t set b = a, c = a")
    package = "org.apache.kafka.connect.transforms"
    config = {"transforms": "b,c", "transforms.b.type": f"{package}.Cast$Value", "transforms.b.spec": "b:string"}
    config |= {"transforms.c.type": f"{package}.TimestampConverter$Value", "transforms.c.field": "c"}
    config |= {"transforms.c.target.type": "string", "transforms.c.format": "HH:mm:ss.SSSSSS"}
    source.start(config | {"mode": mode, "poll.interval.ms": 60_000})
    text = "2026-01-31T09:30:00.123456Z"
    assert [source.rows(1)[0][name] for name in "abc"] == [text, text, "09:30:00.123456"]


@on("postgres", "mariadb")
def test_the_versions_of_a_row_share_a_partition(source):
    topic = f"{source.name}t"
    source.kafka.create(topic, 4)
    source.sql("insert into t (id) values " + ", ".join(["(default)"] * 299))
    source.start(TIMESTAMP)
    source.rows(300)
    source.worker.stop_connector(source.name)
    source.sql("delete from t where id <= 50")
    source.sql("update t set at = '2021-01-01'")
    source.worker.resume(source.name)
    records = source.kafka.records(topic, 550, 30)
    places = {(json.loads(record.value())["payload"]["id"], record.partition()) for record in records}
    assert len(places) == 300 and {partition for _, partition in places} == {0, 1, 2, 3}
    assert all(record.key() is None for record in records)
