"""What the source of MariaDB's and MySQL's changes writes: types, character sets, DDL and snapshots."""

import base64
import json
import struct
import threading

import pytest
from binlog_source import Source


@pytest.fixture(params=["mariadb", pytest.param("mysql", marks=pytest.mark.full)])
def source(request, kafka, worker, name):
    return Source(request.getfixturevalue(request.param), kafka, worker, name)


def b64(data):
    return base64.b64encode(data).decode()


def unscaled(number):
    return b64(number.to_bytes((number + (number < 0)).bit_length() // 8 + 1, "big", signed=True))


POINT = b64(struct.pack("<bIdd", 1, 1, 1.5, -2))
MEMBERS = ",".join(f"'m{number}'" for number in range(300))
# The type, a value in SQL, and the value in the record.
TYPES = [
    ("tinyint", "-128", -128),
    ("tinyint unsigned", "255", 255),
    ("smallint unsigned", "65535", 65535),
    ("mediumint", "-8388608", -8388608),
    ("mediumint unsigned", "16777215", 16777215),
    ("int unsigned zerofill", "4294967295", 4294967295),
    ("bigint", "-9223372036854775808", -(2**63)),
    ("bigint unsigned", "18446744073709551615", unscaled(2**64 - 1)),
    ("float", "1.2345678", 1.2345678),
    ("float(30)", "0.1", 0.1),
    ("double", "-2.25e100", -2.25e100),
    ("decimal(65, 30)", f"-{'9' * 35}.{'0' * 29}1", unscaled(-int("9" * 35 + "0" * 29 + "1"))),
    ("decimal(4, 4)", "0.0012", unscaled(12)),
    ("numeric", "1234567890", unscaled(1234567890)),
    ("bit", "1", True),
    ("bit(10)", "b'1000000011'", b64(b"\x03\x02")),
    ("bit(64)", "18446744073709551615", b64(b"\xff" * 8)),
    ("year", "2155", 2155),
    ("date", "'1000-01-01'", -354285),
    ("date", "'0000-00-00'", None),
    ("time", "'-838:59:59'", -3020399000000),
    ("time(1)", "'-00:00:00.1'", -100000),
    ("time(4)", "'-01:00:01.0001'", -3601000100),
    ("time(6)", "'100:00:00.000001'", 360000000001),
    ("datetime", "'9999-12-31 23:59:59'", 253402300799000),
    ("datetime(3)", "'1969-12-31 23:59:59.999'", -1),
    ("datetime(6)", "'2020-01-02 03:04:05.123456'", 1577934245123456),
    ("datetime", "'2020-00-00 00:00:00'", None),
    ("timestamp(3) null", "'2020-01-02 03:04:05.123'", "2020-01-01T21:34:05.123Z"),
    ("timestamp null", "0", None),
    ("char(100)", "'a😀 '", "a😀"),
    ("varchar(300)", "'line\\n\\0 '", "line\n\0 "),
    ("longtext", "repeat('é', 524288)", "é" * 524288),
    ("binary(4)", "x'0100'", b64(b"\x01\0\0\0")),
    ("varchar(5) charset binary", "x'ff00'", b64(b"\xff\0")),
    ("mediumblob", "repeat(x'fe', 1048576)", b64(b"\xfe" * 1048576)),
    (f"enum({MEMBERS})", "'m299'", "m299"),
    ("enum('it''s', 'é,x') charset latin1", "'é,x'", "é,x"),
    ("set('a', 'b', 'c')", "'c,a'", "a,c"),
    ("set('', 'a')", "',a'", "a"),
    ("enum('a ', 'b') charset binary", "'a '", "a "),
    ("year", "0", 0),
    ("point", "point(1.5, -2)", {"x": 1.5, "y": -2, "wkb": POINT, "srid": None}),
    ("geometry", "point(1.5, -2)", {"wkb": POINT, "srid": None, "extensions": None}),
]
MARIADB_TYPES = [
    ("uuid", "'123e4567-e89b-12d3-a456-426655440000'", "123e4567-e89b-12d3-a456-426655440000"),
    ("inet4", "'10.1.0.0'", "10.1.0.0"),
    ("inet6", "'2001:db8::'", "2001:db8::"),
    ("inet6", "'1::2:3:4:5:6:7'", "1:0:2:3:4:5:6:7"),
    ("year(2)", "70", 1970),
    ("text compressed", "repeat('é', 999)", "é" * 999),
    ("varchar(9) compressed", "'short'", "short"),
    ("json", "'[1,  2]'", "[1,  2]"),
]
MYSQL_TYPES = [("vector(2)", "string_to_vector('[1.5, -2]')", [1.5, -2])]


def test_each_type_is_the_same_from_the_snapshot_the_binlog_and_a_default(source):
    types = TYPES + (MARIADB_TYPES if source.is_mariadb else MYSQL_TYPES)
    has_default = [
        not any(word in kind for word in ["text", "blob", "point", "geometry", "vector"]) for kind, _, _ in types
    ]
    columns = [f"c{at} {kind}" + f" default {sql}" * has_default[at] for at, (kind, sql, _) in enumerate(types)]
    session = "set sql_mode = '', time_zone = '+05:30';"

    def create(table):
        source.sql(f"{session} create table {table} (id int auto_increment primary key, {', '.join(columns)})")

    def insert(table):
        values, nulls = ", ".join(sql for _, sql, _ in types), ", null" * len(types)
        source.sql(f"{session} insert into {table} values (null, {values}), (null {nulls})")

    create("early")
    insert("early")
    accepted = {"barnabas.accept.losses": "invalid-date"}
    source.start(
        accepted | {"bigint.unsigned.handling.mode": "precise", "producer.override.max.request.size": 32 << 20}
    )
    insert("early")
    create("late")
    insert("late")
    expected = {f"c{at}": value for at, (_, _, value) in enumerate(types)}
    for table, count in [("early", 4), ("late", 2)]:
        for number, row in enumerate(source.rows(table, count), 1):
            assert row.pop("id") == number
            assert row == (expected if number % 2 else dict.fromkeys(expected))
        fields = source.values(f"{source.name}.{source.name}.{table}", 1)[0]["schema"]["fields"][1]["fields"][1:]
        # SHOW CREATE TABLE does not give this default exactly.
        inexact = ["float"] if table == "early" else []
        checked = [at for at, (kind, _, _) in enumerate(types) if has_default[at] and kind not in inexact]
        assert {at: fields[at].get("default") for at in checked} == {at: types[at][2] for at in checked}


def test_every_character_set(source):
    charsets = [row[0] for row in source.server.sql("show character set") if row[0] != "binary"]
    text = "aé€ßЖΩשعก中文あｱ〜−한丂Ա\\~[😀"
    source.sql(f"create table t (id int primary key, {', '.join(f'{name} text charset {name}' for name in charsets)})")
    source.start()
    source.server.sql(f"insert ignore into t values (1 {', %s' * len(charsets)})", [text] * len(charsets), source.name)
    (stored,) = source.server.sql("select * from t", database=source.name)
    assert source.rows("t", 1) == [dict(zip(["id", *charsets], stored))]
    assert len(set(stored)) > 20


STEPS = [
    "alter table t add z tinyint unsigned not null default 200 first, add (x text, y int)",
    "alter table t change a b varchar(9) charset latin1, change b a int unsigned after id",
    "alter table t rename column x to `key`, drop y, algorithm = copy",
    "alter table t convert to character set utf16",
    "alter table t default charset cp1251, add w char(3) after z, add unique key u (a, id), add check (z > 0)",
    "set sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'; alter table t add \"e\\\" enum('\\', '200') comment 'a, b'",
    "alter table t /*!50100 add v int as (id + 1) virtual, */ /* drop a, */ /*!99999 drop z, */ drop index u",
    "create table g like t; alter table g drop v, modify w blob; rename table t to old, g to t; drop table old",
    "alter table t drop primary key, add primary key (id, z) partition by key (z) partitions 2",
]


def test_rows_that_are_read_late_have_the_columns_of_their_time(source):
    source.sql("create table t (id int primary key, a varchar(9), b int)")
    # The last steps swap the table and change its key.
    accepted = {"barnabas.accept.losses": "skipped-changes"}
    source.start(accepted | {"table.include.list": rf"{source.name}\.t", "snapshot.mode": "no_data"})
    expected = []
    for steps in [STEPS[:4], STEPS[4:]]:
        source.stop()
        for step in steps:
            source.sql(step)
            columns = source.server.sql("show columns from t", database=source.name)
            names = [column[0] for column in columns]
            values = ", ".join(
                {"id": str(len(expected)), "v": "default"}.get(name, "'é'" if kind.startswith("varchar") else "'200'")
                for name, kind, *_ in columns
            )
            source.sql(f"insert into t values ({values})")
            (row,) = source.server.sql(f"select * from t where id = {len(expected)}", database=source.name)
            expected.append(list(zip(names, [b64(value) if isinstance(value, bytes) else value for value in row])))
        source.resume()
        assert [list(row.items()) for row in source.rows("t", len(expected))] == expected
    announced = [value["payload"] for value in source.values(source.name, 1)]
    (first,) = [change for change in announced if change["ddl"] == STEPS[0]]
    assert first["tableChanges"][0]["table"]["columns"][0]["typeName"] == "TINYINT UNSIGNED"


@pytest.mark.parametrize("locking", ["minimal", pytest.param("extended", marks=pytest.mark.full)])
def test_the_binlog_begins_where_the_snapshot_ends(source, locking):
    source.sql("create table t (id int auto_increment primary key); insert into t values ()")
    has_started = threading.Event()

    def write():
        while not has_started.wait(0.002):
            source.sql("insert into t values (), ()")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        source.start({"snapshot.locking.mode": locking})
    finally:
        has_started.set()
        writer.join()
    source.sql("insert into t values ()")
    ids = [row[0] for row in source.server.sql("select id from t order by id", database=source.name)]
    assert source.ids("t", len(ids)) == ids


@pytest.mark.parametrize("is_read_only", [False, pytest.param(True, marks=pytest.mark.full)])
def test_an_incremental_snapshot_reads_in_chunks(source, is_read_only):
    source.sql("create table signals (id varchar(64) primary key, type varchar(32), data text)")
    source.sql(
        "create table t (e enum('z', 'a'), s varchar(9), b varbinary(2), id bigint unsigned, primary key (e, s, b, id))"
    )
    rows = [(e, s, b, 2**62 + n) for e in "za" for s in ["it's", "\\"] for b in [b"\0", b"\xff"] for n in range(2)]
    source.server.sql(f"insert into t values {', '.join(['%s'] * len(rows))}", rows, source.name)
    settings = {"signal.data.collection": f"{source.name}.signals", "incremental.snapshot.chunk.size": 3}
    source.start({**settings, "snapshot.mode": "no_data", "read.only": is_read_only})
    source.sql(
        f"""insert into signals values ('1', 'execute-snapshot', '{{"data-collections": ["{source.name}.t"]}}')"""
    )
    changes = source.changes("t", len(rows))
    assert {change["source"]["snapshot"] for change in changes} == {"incremental"}
    assert sorted(tuple(change["after"].values()) for change in changes) == sorted(
        (e, s, b64(b), n) for e, s, b, n in rows
    )


@pytest.mark.full
def test_heartbeats_transactions_truncation_and_tables_made_by_a_query(source):
    source.sql("create table t (id int primary key); create table beats (n int)")
    beat = {"heartbeat.interval.ms": 100, "heartbeat.action.query": f"insert into {source.name}.beats values (1)"}
    beat |= {"topic.creation.default.partitions": 1, "topic.creation.default.replication.factor": 1}
    source.start({**beat, "provide.transaction.metadata": True, "skipped.operations": "none"})
    source.sql("insert into t values (1), (2); create table copy select id, 'é' word from t; truncate t")
    assert [change["op"] for change in source.changes("t", 3)] == ["c", "c", "t"]
    assert source.rows("copy", 2) == [{"id": 1, "word": "é"}, {"id": 2, "word": "é"}]
    assert source.changes("t", 3)[1]["transaction"]["total_order"] == 2
    assert source.rows("beats", 2) and source.values(f"__debezium-heartbeat.{source.name}", 2)


@pytest.mark.full
def test_mariadb_s_own_events_and_tables(mariadb, kafka, worker, name):
    source = Source(mariadb, kafka, worker, name)
    source.sql("create sequence early; create table t (id int primary key, word text unique)")
    source.start()
    source.sql("set global log_bin_compress = on, global log_bin_compress_min_len = 10")
    try:
        source.sql("create sequence late; set binlog_alter_two_phase = on; alter table t add n int first")
        source.sql("set gtid_domain_id = 7; insert into t values (nextval(late), nextval(early), repeat('é', 500))")
        source.sql("update t set n = 2; delete from t")
    finally:
        source.sql("set global log_bin_compress = off")
    row = {"n": 1, "id": 1, "word": "é" * 500}
    assert source.rows("t", 3) == [row, {**row, "n": 2}, None]
    source.sql("create table versions (id int) with system versioning; insert into versions values (1)")
    assert "system versioning" in source.failure()


@pytest.mark.full
def test_mysql_s_json_compressed_transactions_and_tagged_gtids(mysql, kafka, worker, name):
    source = Source(mysql, kafka, worker, name)
    source.sql("create table t (id int primary key, doc json, key ((id + 1)))")
    source.start({"include.query": True})
    documents = [None, 'é"\n', {"a": [1, -70000, 2**40, 2**64 - 1, 1.5, True, {}], "é": "x" * 70000, "n": 70000}]
    for number, document in enumerate(documents):
        mysql.sql("insert into t values (%s, %s)", [number, json.dumps(document)], name)
    assert [json.loads(row["doc"]) for row in source.rows("t", 3)] == documents
    insert = "insert into t values (3, json_array(1.50, date '2020-01-02', time '-01:02:03.5', timestamp '2020-01-02 03:04:05'))"
    source.sql(
        f"set binlog_transaction_compression = on, binlog_rows_query_log_events = on, gtid_next = 'AUTOMATIC:own'; {insert}"
    )
    change = source.changes("t", 4)[3]
    assert change["after"]["doc"] == '[1.50,"2020-01-02","-01:02:03.500000","2020-01-02 03:04:05.000000"]'
    assert change["source"]["query"] == insert and change["source"]["gtid"].endswith(":own:1")
    source.stop()
    source.sql("insert into t values (4, null)")
    source.resume()
    assert source.ids("t", 5) == [0, 1, 2, 3, 4]
