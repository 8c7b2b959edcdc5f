"""Where the source of PostgreSQL's changes could lose or change data, it delivers the data, fails, or warns."""

import contextlib
import json
import re

import psycopg
import pytest
from shop import Shop

from harness.process import until
from systems.postgres import Postgres

OFTEN = {"status.update.interval.ms": 100}
UNSET = {"publication.autocreate.mode": None}
FILTERED = {"publication.autocreate.mode": "filtered"}


@pytest.fixture
def shop(postgres, kafka, worker, name):
    return Shop(postgres, kafka, worker, name)


@pytest.fixture(scope="module")
def newest(root):
    with Postgres(root / "postgres-18", {"hot_standby_feedback": "on"}, version="18") as server:
        yield server


def warnings(shop):
    return " ".join(text for job in shop.worker.jobs(shop.name) for text in job.get("warnings", []))


def lasting_failure(shop):
    return until("a permanent failure", lambda: [job for job in shop.worker.jobs(shop.name) if job.get("permanent")])[
        0
    ]["trace"]


def offset(shop):
    offsets = shop.worker.ask("GET", f"/connectors/{shop.name}/offsets")["offsets"]
    return offsets[0]["offset"] if offsets else {}


def compacted(shop, table):
    """The rows that a consumer keeps, by id."""
    rows = {}
    for message in shop.kafka.records(f"{shop.name}.public.{table}"):
        rows[json.loads(message.key())["id"]] = message.value() and json.loads(message.value())["after"]
    return {id: row for id, row in rows.items() if row}


def test_row_security_fails_a_snapshot_only_if_it_hides_rows(shop):
    shop.sql(
        f"""create role {shop.name} login replication password 'own-secret'; create table empty (id int primary key);
        create table t (id int primary key); insert into t values (1), (2); grant select on empty, t to {shop.name};
        alter table empty enable row level security; alter table t enable row level security;
        create policy few on t using (id = 1); create publication {shop.name} for table empty, t"""
    )
    config = shop.config({"database.user": shop.name, "database.password": "own-secret"})
    assert "hides rows of t from" in shop.worker.validation_warnings(config)
    shop.worker.put(shop.name, config)
    assert "hides rows of public.t from the user. Give the user BYPASSRLS" in lasting_failure(shop)
    shop.sql(f"create policy whole on t for select to {shop.name} using (true)")
    shop.worker.ask("POST", f"/connectors/{shop.name}/tasks/0/restart")
    assert shop.events("t", 2) == [("r", {"id": 1}), ("r", {"id": 2})]
    assert warnings(shop) == ""


def test_a_second_source_leaves_the_first_its_tables(shop):
    shop.sql("create table a (id int primary key); create table b (id int primary key); insert into b values (1)")
    shop.run(FILTERED | {"table.include.list": "public.a"})
    second = {"topic.prefix": f"{shop.name}2", "slot.name": f"{shop.name}2", "table.include.list": "public.b"}
    shop.worker.run_connector("second", shop.config(FILTERED | second))
    shop.worker.note("second", "keeps public.a")
    shop.stop()
    shop.resume(FILTERED | {"table.include.list": "public.a"})
    shop.worker.note(shop.name, "keeps public.b")
    assert shop.sql("select tablename from pg_publication_tables order by 1") == [("a",), ("b",)]


def test_the_only_source_still_drops_tables_from_its_publication(shop):
    shop.sql("create table a (id int primary key); create table b (id int primary key); insert into b values (1)")
    shop.run(FILTERED | {"table.include.list": "public.a"})
    until("an offset", lambda: offset(shop) and "snapshot" not in offset(shop))
    shop.stop()
    shop.resume(FILTERED | {"table.include.list": "public.b"})
    assert shop.events("b", 1) == [("r", {"id": 1})]
    until("the drop", lambda: shop.sql("select tablename from pg_publication_tables") == [("b",)])


def test_what_the_publication_lacks_is_a_warning_while_it_lasts(shop):
    shop.sql(
        f"""create table t (id int primary key, n int, unlisted int, twice int generated always as (n * 2) stored);
        create publication {shop.name} for table t (id, n) with (publish = 'insert, update')"""
    )
    assert "public.typo" in shop.worker.validation_warnings(shop.config({"table.include.list": "public.t,public.typo"}))
    assert "columns public.t.unlisted," in shop.worker.validation_warnings(shop.config())
    shop.run(OFTEN | {"column.exclude.list": "public.t.twice"})
    shop.sql("create table late (id int primary key)")
    for words in ["no changes of public.late.", "columns public.t.unlisted,", "operations: delete."]:
        shop.worker.warning(shop.name, words)
    shop.sql(
        f"alter publication {shop.name} set table t, late; alter publication {shop.name} set (publish = 'insert, update, delete')"
    )
    until("the warnings to go", lambda: warnings(shop) == "")


def test_patterns_that_match_nothing_are_warnings(shop):
    shop.sql("create table t (id int primary key) partition by hash (id)")
    shop.sql("create table part partition of t for values with (modulus 1, remainder 0)")
    settings = {
        "column.include.list": "public.part.id,public.part.mail",
        "column.truncate.to.3.chars": "public.part.mail",
        "snapshot.include.collection.list": "public.part,public.later",
    }
    # The records have the name of the partition.
    masked = shop.config({"column.mask.with.3.chars": "public.t.id"})
    assert "not in its partition public.part" in str(shop.worker.problems(masked))
    shop.run(OFTEN | settings)
    for words in [
        "matches public.part.mail in column.include.list, public.part.mail in column.truncate.to.3.chars.",
        "In snapshot.include.collection.list, no captured table matches public.later.",
    ]:
        assert words in shop.worker.validation_warnings(shop.config(settings))
        shop.worker.warning(shop.name, words)
    shop.sql("alter table t add mail text; create table later (id int primary key)")
    until("the warnings to go", lambda: warnings(shop) == "")


def test_a_row_filter_is_a_warning_unless_the_snapshot_has_its_own_rows(shop):
    shop.sql(f"create table t (id int primary key); create publication {shop.name} for table t where (id > 5)")
    key = "snapshot.select.statement.overrides"
    own = {key: "public.t", f"{key}.public.t": "select * from t where id > 5"}
    assert "row filter for public.t." in shop.worker.validation_warnings(shop.config())
    assert shop.worker.validation_warnings(shop.config(own)) == ""
    shop.run(OFTEN)
    shop.worker.warning(shop.name, "row filter for public.t.")
    shop.sql(f"alter publication {shop.name} set table t")
    until("the warning to go", lambda: warnings(shop) == "")


def test_a_renamed_column_does_not_escape_its_exclusion(shop):
    shop.sql("create table t (id int primary key, email text); insert into t values (1, 'secret')")
    shop.run(OFTEN | {"column.exclude.list": "public.t.email"})
    shop.sql("alter table t rename email to contact; insert into t values (2, 'secret')")
    assert "its new name contact" in lasting_failure(shop)
    assert "secret" not in str(compacted(shop, "t"))


def test_no_automatic_snapshot_reads_what_the_publication_leaves_out(shop):
    shop.sql(
        "create table t (id int primary key); create table u (like t including all); insert into u values (1), (9)"
    )
    shop.sql(f"create publication {shop.name} for table t")
    shop.run(OFTEN)
    shop.sql("insert into t values (1)")
    until("the stream", lambda: compacted(shop, "t").keys() == {1})
    shop.sql(f"alter publication {shop.name} add table u where (id > 5)")
    assert "that the publication leaves out" in lasting_failure(shop)


def test_partitions_that_log_less_than_their_table_are_a_warning(shop):
    shop.sql(
        """create table t (id int primary key, n int) partition by list (id);
        create table whole partition of t for values in (1); alter table whole replica identity full;
        create table middle partition of t default partition by list (id); create table deep partition of middle default"""
    )
    root = {"publish.via.partition.root": True, "table.include.list": "public.t"}
    assert shop.worker.validation_warnings(shop.config(root)) == ""
    shop.sql("alter table t replica identity full")
    assert shop.worker.validation_warnings(shop.config()) == ""
    assert "partitions public.deep have a weaker" in shop.worker.validation_warnings(shop.config(root))
    shop.run(OFTEN | root)
    shop.worker.warning(shop.name, "partitions public.deep have a weaker")
    shop.sql("alter table deep replica identity full")
    until("the warning to go", lambda: warnings(shop) == "")


def test_nulls_keep_the_defaults_of_fields(shop):
    shop.sql("create table t (id int primary key, n int default 7); insert into t values (1, null)")
    shop.sql("create table signals (id text primary key, type text, data text)")
    converter = {"value.converter.schemas.enable": True}
    shop.run(converter | {"signal.data.collection": "public.signals"})
    shop.values("t", 1)
    shop.sql("insert into t values (2, null)")
    shop.sql("""insert into signals values ('1', 'execute-snapshot', '{"data-collections": ["public.t"]}')""")
    values = shop.values("t", 4)
    assert [value["payload"]["after"]["n"] for value in values] == [None] * 4
    assert [value["schema"]["fields"][1]["fields"][1].get("default") for value in values] == [7] * 4
    assert warnings(shop) == ""


def test_the_keys_of_debezium_1(shop):
    shop.sql("create table t (id int primary key, secret int); create table other (id int primary key)")
    config = shop.config({"table.whitelist": "public.t", "column.blacklist": "public.t.secret"})
    config["database.server.name"] = config.pop("topic.prefix")
    shop.worker.run_connector(shop.name, config)
    until("an offset", lambda: offset(shop) and "snapshot" not in offset(shop))
    shop.sql("insert into other values (1); insert into t values (1, 1)")
    assert shop.events("t", 1) == [("c", {"id": 1})] and not shop.kafka.records(f"{shop.name}.public.other")
    shop.worker.note(shop.name, "database.server.name")


def test_no_record_gets_an_invented_key(shop):
    shop.sql("create table t (id int primary key, number int not null); insert into t values (1, 0), (2, 5)")
    key = {"message.key.columns": "public.t:number"}
    shop.run(key)
    shop.worker.warning(shop.name, "lacks the key columns public.t.number")
    shop.sql("update t set id = 3 where id = 2")
    assert shop.events("t", 3)[2:] == [("u", {"id": 3, "number": 5})]
    shop.sql("delete from t where id = 3")
    assert "lacks the key column number" in lasting_failure(shop)
    shop.sql("alter table t replica identity full; insert into t values (4, 7); delete from t where id = 4")
    shop.resume(key | {"event.processing.failure.handling.mode": "warn"})
    keys = [json.loads(message.key())["number"] for message in shop.kafka.records(f"{shop.name}.public.t", 6)]
    assert keys == [0, 5, 5, 7, 7, 7]


def test_skipped_deletes_need_no_key(shop):
    shop.sql("create table t (id int primary key, number int not null); insert into t values (1, 5)")
    key = {"message.key.columns": "public.t:number"}
    shop.run(key)
    shop.values("t", 1)
    shop.sql("delete from t; insert into t values (2, 6)")
    assert "skipped.operations=d" in lasting_failure(shop)
    shop.resume(key | {"skipped.operations": "d"})
    until("the insert", lambda: shop.events("t", 1)[-1] == ("c", {"id": 2, "number": 6}))


def test_an_update_that_may_hide_a_new_key_stops_the_task(shop):
    shop.sql("create table t (id int primary key, mail text not null unique); insert into t values (1, 'a')")
    shop.sql("alter table t replica identity using index t_mail_key")
    shop.run()
    shop.sql("insert into t values (2, 'b')")
    shop.values("t", 2)
    shop.sql("update t set id = 10 where id = 1")
    assert "lacks the old value of the key column id" in lasting_failure(shop)
    assert compacted(shop, "t").keys() == {1, 2}
    shop.resume({"message.key.columns": "public.t:id"})
    until("the update", lambda: 10 in compacted(shop, "t"))


def test_generated_columns_and_large_values_are_read_in_batches(folder, kafka, worker, name):
    with Postgres(folder / "server", {"log_statement": "all", "logging_collector": "on"}) as server:
        shop = Shop(server, kafka, worker, name)
        shop.sql("create table t (id int primary key, twice int generated always as (n * 2) stored, n int, s text)")
        shop.sql("alter table t alter s set storage external; insert into t values (0, default, 0, '')")
        shop.run({"value.converter.schemas.enable": True})
        shop.values("t", 1)
        shop.sql("insert into t (id, n, s) select i, 1, repeat(i::text, 3000) from generate_series(1, 300) i")
        shop.sql("update t set n = id; delete from t where id = 7")
        values = shop.values("t", 604)
        assert values[0]["schema"] == values[-2]["schema"] and warnings(shop) == ""
        rows = {row["id"]: row for value in values if (row := value["payload"]["after"]) and row["id"] != 7}
        assert sorted(tuple(row.values()) for row in rows.values()) == shop.sql("select * from t order by id")
        log = "".join(path.read_text() for path in (folder / "server/data/log").iterdir())
        assert 0 < sum("tableoid" in line for line in log.splitlines()) < 150
        shop.worker.ask("DELETE", f"/connectors/{name}")


def test_a_table_without_a_key_is_copied_until_it_gets_an_update(shop):
    shop.sql("create table t (id int primary key); create table log (n int); insert into log values (1)")
    assert "Only the inserts of public.log" in shop.worker.validation_warnings(shop.config(UNSET))
    shop.run(OFTEN | UNSET)
    shop.values("log", 1)
    shop.sql("insert into log values (2); insert into t values (1); update t set id = 2")
    assert shop.events("log", 2) == [("r", {"n": 1}), ("c", {"n": 2})]
    until("the update", lambda: compacted(shop, "t").keys() == {2})
    assert warnings(shop) == ""
    shop.stop()
    shop.sql("update log set n = 3")
    shop.resume(OFTEN | UNSET)
    assert "Rows of public.log were updated or deleted" in lasting_failure(shop)


def test_a_generated_key_fails_a_change(shop):
    shop.sql("create table t (n int, m int, id int generated always as (n + m) stored, primary key (n, id))")
    shop.run()
    shop.sql("insert into t values (1, 1); update t set m = 2")
    assert "public.t.id is a generated column" in lasting_failure(shop)
    shop.resume({"barnabas.accept.losses": "omitted-field"})
    until("the update", lambda: "generated column id" in lasting_failure(shop))


def test_rows_that_share_a_deferrable_key_for_a_moment_stay(shop):
    shop.sql("create table t (id int primary key deferrable, v text); alter table t replica identity full")
    shop.sql("insert into t values (1, 'a'), (2, 'b'), (3, 'c')")
    shop.run({"max.batch.size": 1})
    shop.sql("update t set id = id + 1")
    shop.sql("set constraints all deferred; insert into t values (4, 'x'); delete from t where v = 'x'")
    shop.sql("insert into t values (9, 'end')")
    until("the last row", lambda: shop.events("t", 1)[-1][1] == {"id": 9, "v": "end"})
    assert {id: row["v"] for id, row in compacted(shop, "t").items()} == {2: "a", 3: "b", 4: "c", 9: "end"}


def test_a_null_stays_null_and_nan_does_not_become_null(shop):
    shop.sql("create table t (id int primary key, n int default 7, at timestamp default now(), d numeric)")
    shop.sql("alter table t replica identity full; insert into t values (1, null, null)")
    shop.run()
    shop.sql("update t set n = 1; insert into t values (2, 2, null)")
    read, update, insert = shop.values("t", 3)
    assert read["after"] == update["before"] == {"id": 1, "n": None, "at": None, "d": None}
    assert insert["after"]["at"] is None
    shop.sql("insert into t (id, d) values (3, 'NaN')")
    assert "decimal.handling.mode=string" in shop.worker.failure(shop.name)


def test_inexact_values_and_a_truncate_stop_the_task_until_a_key_is_set(shop):
    shop.sql("create table t (id int primary key, a int[], i interval, m int4multirange)")
    settings: dict[str, object] = {"event.processing.failure.handling.mode": "skip"}
    shop.run(settings)
    shop.sql("insert into t values (1, '{1}', '40 days 5 minutes', '{[1,2)}')")
    assert shop.values("t", 1)[0]["after"]["m"] == "{[1,2)}"
    until("an offset", lambda: offset(shop) and "snapshot" not in offset(shop))
    shop.sql("insert into t values (2, '{{1},{2}}', '1 month', '{}'); truncate t; insert into t (id) values (3)")
    for key, value in [
        ("barnabas.text.columns", "public.t.a"),
        ("interval.handling.mode", "string"),
        ("skipped.operations", "t"),
    ]:
        until(f"a refusal with {key}", lambda key=key: key in lasting_failure(shop))
        assert "keeps WAL" in lasting_failure(shop)
        settings[key] = value
        shop.resume(settings)
    until("the last row", lambda: 3 in compacted(shop, "t"))
    assert compacted(shop, "t")[2] == {"id": 2, "a": "{{1},{2}}", "i": "P0Y1M0DT0H0M0S", "m": "{}"}
    assert warnings(shop) == ""


def test_a_listed_table_outside_the_publication_stops_the_task_at_its_first_change(shop):
    shop.sql("create table t (id int primary key); create table other (id int primary key)")
    shop.sql(f"insert into other values (1); create publication {shop.name} for table t")
    until("statistics", lambda: shop.sql("select 1 from pg_stat_user_tables where n_tup_ins = 1"))
    settings = OFTEN | {"table.include.list": "public.t,public.other"}
    shop.run(settings)
    shop.worker.warning(shop.name, "no changes of public.other.")
    until("an offset", lambda: offset(shop) and "snapshot" not in offset(shop))
    shop.sql("insert into other values (2)")
    assert "public.other has changed" in lasting_failure(shop)
    shop.sql(f"alter publication {shop.name} add table other")
    shop.worker.ask("POST", f"/connectors/{shop.name}/tasks/0/restart")
    until("the rows", lambda: compacted(shop, "other").keys() == {1, 2})


def test_without_a_list_the_publication_chooses_the_tables(shop):
    shop.sql("create table a (id int primary key); create table b (id int primary key)")
    shop.sql(f"insert into a values (1); insert into b values (1); create publication {shop.name} for table b")
    shop.run()
    assert shop.values("b", 1) and not shop.kafka.records(f"{shop.name}.public.a")


def test_a_publication_that_nobody_has_chosen_blocks_no_table(shop):
    shop.sql("create table t1 (id int primary key); create table roles (id int)")
    shop.run(OFTEN | UNSET | {"table.include.list": r"public.t\d"})
    shop.sql("delete from roles; create table t2 (id int primary key); insert into t2 values (1)")
    shop.sql("create table t3 (id int)")
    until("the new table", lambda: compacted(shop, "t2").keys() == {1})
    until("the table without a key", lambda: shop.sql("select 1 from pg_publication_tables where tablename = 't3'"))
    shop.sql("delete from t3")


def run_with_own_list(shop, more):
    """A table without a key makes the connector publish single tables."""
    shop.sql("create table roles (id int)")
    settings = OFTEN | UNSET | {"table.exclude.list": "public.roles,public.old"} | more
    shop.run(settings)
    until("an offset", lambda: offset(shop) and "snapshot" not in offset(shop))
    return settings


@pytest.mark.parametrize(("mode", "key"), [("initial", ""), ("no_data", ""), ("no_data", "primary key")])
def test_a_later_table_is_copied_from_its_first_row(shop, mode, key):
    run_with_own_list(shop, {"snapshot.mode": mode})
    shop.sql(f"create table t (id int {key}); insert into t values (1), (2)")
    shop.values("t", 2)
    shop.sql("insert into t values (3)")
    assert [row["id"] for _, row in shop.events("t", 3)] == [1, 2, 3]
    until("no warning", lambda: warnings(shop) == "")


def test_a_later_table_waits_for_its_open_writers_and_a_listed_one_gets_no_snapshot(shop):
    shop.sql("create table old (id int primary key); insert into old values (1)")
    settings = run_with_own_list(shop, {"snapshot.mode": "no_data"})
    shop.stop()
    shop.sql("create table t (id int primary key)")
    with shop.server.connect(shop.name) as writer:
        writer.execute("begin; insert into t values (1)")
        shop.resume(settings | {"table.exclude.list": "public.roles"})
        until("the lock", lambda: shop.sql("select 1 from pg_locks where relation = 't'::regclass and not granted"))
        writer.execute("commit")
    assert shop.events("t", 1) == [("r", {"id": 1})]
    shop.sql("insert into old values (2)")
    assert shop.events("old", 1) == [("c", {"id": 2})]


def test_a_later_table_that_cannot_be_read_stops_the_task(shop):
    run_with_own_list(shop, {})
    shop.sql("create table t (id int); insert into t select generate_series(1, 60000)")
    assert "before the connector could publish it" in lasting_failure(shop)


def test_an_outbox_with_messages_from_before_its_publication_stops_the_task(shop):
    run_with_own_list(shop, {"transforms": "out", "transforms.out.type": "io.debezium.transforms.outbox.EventRouter"})
    shop.sql("create table outbox (id int primary key); insert into outbox values (1); delete from outbox")
    assert "an outbox may have deleted its messages" in lasting_failure(shop)


def test_a_later_table_of_another_owner_stops_the_task(shop):
    user = shop.name
    shop.sql(f"create role {user} login replication password 'own-secret'; grant create on database {user} to {user}")
    run_with_own_list(shop, {"database.user": user, "database.password": "own-secret"})
    shop.sql("create table t (id int); insert into t values (1)")
    trace = lasting_failure(shop)
    assert "public.t has changed" in trace and "REPLICA IDENTITY FULL" in trace


@pytest.mark.parametrize("mode", ["all_tables", "filtered"])
def test_skipped_updates_and_deletes_block_no_table(shop, mode):
    shop.sql("create table log (n int)")
    settings = {"publication.autocreate.mode": mode, "skipped.operations": "u,d,t"}
    assert shop.worker.validation_warnings(shop.config(settings)) == ""
    shop.run(settings)
    until("an offset", lambda: offset(shop) and "snapshot" not in offset(shop))
    shop.sql("insert into log values (1); update log set n = 2; delete from log")
    assert shop.events("log", 1) == [("c", {"n": 1})] and warnings(shop) == ""
    assert "operations: update, delete" in str(shop.worker.problems(shop.config({"publication.autocreate.mode": mode})))


def test_no_replica_identity_is_set_that_blocks_the_application(shop):
    shop.sql("create table t (id int primary key, n int, m int); create table u (id int primary key, n int)")
    shop.sql("alter table u replica identity full")
    shop.sql(f"create publication {shop.name} for table t (id, n), u where (n > 0)")
    key = "replica.identity.autoset.values"
    assert "updates and deletes on public.t." in str(shop.worker.problems(shop.config({key: "public.t:FULL"})))
    shop.worker.put(shop.name, shop.config({key: "public.u:DEFAULT"}))
    assert "updates and deletes on public.u." in lasting_failure(shop)
    shop.sql("update t set n = 1; update u set n = 1")


def test_a_transaction_that_began_before_the_offset_arrives_after_a_restart(shop):
    shop.sql("create table t (id int primary key)")
    shop.run()
    with shop.server.connect(shop.name) as early:
        early.execute("begin; insert into t values (1)")
        shop.sql("insert into t values (2)")
        shop.values("t", 1)
        shop.stop()
        early.execute("commit")
    shop.resume()
    assert shop.events("t", 2) == [("c", {"id": 2}), ("c", {"id": 1})]


@contextlib.contextmanager
def replaced(old, new):
    """The new server takes the address of the old one."""
    old.kill()
    new.kill()
    new.port = new.settings["port"] = old.port
    with new:
        yield


def pass_position(shop, position):
    while shop.sql(f"select pg_current_wal_flush_lsn() - '0/0' <= {position}")[0][0]:
        shop.sql("select pg_logical_emit_message(true, 'filler', repeat('x', 10000)); select pg_switch_wal()")


@pytest.mark.parametrize("mode", ["initial", pytest.param("when_needed", marks=pytest.mark.full)])
def test_a_failover_that_loses_changes(folder, kafka, worker, name, mode):
    with Postgres(folder / "old") as old:
        shop = Shop(old, kafka, worker, name)
        shop.sql("create table t (id int primary key); insert into t values (1)")
        shop.run({"snapshot.mode": mode})
        new = old.backup(folder / "new", is_standby=True)
        new.settings["primary_conninfo"] = ""
        shop.sql("select pg_switch_wal(); insert into t values (-1)")
        [(end,)] = shop.sql("select pg_current_wal_flush_lsn() - '0/0'")
        until("the offset", lambda: offset(shop).get("lsn_commit", 0) >= end)
        # The new primary's log is already past the offset when the task first sees it.
        with new:
            new.sql("select pg_promote()")
            shop.server = new
            shop.sql(f"select pg_create_logical_replication_slot('{name}', 'pgoutput')")
            shop.sql("insert into t values (2)")
            pass_position(shop, end + (32 << 20))
        with replaced(old, new):
            if mode == "initial":
                assert "which the server left at" in lasting_failure(shop)
                shop.resume({"offset.mismatch.strategy": "trust_slot"})
                worker.warning(name, "continues from the slot")
            else:
                worker.warning(name, "has started a new snapshot")
            shop.sql("insert into t values (3)")
            until("the rows of the new primary", lambda: {2, 3} <= compacted(shop, "t").keys())
            until("the new timeline", lambda: offset(shop)["timeline"] == 2)


@pytest.mark.full
def test_a_standby_is_read_through_its_promotion(newest, folder, kafka, worker, name):
    shop = Shop(newest, kafka, worker, name)
    shop.sql(f"create table t (id int primary key); create publication {name} for table t")
    with newest.backup(folder / "standby", is_standby=True) as standby:
        shop.server = standby
        worker.put(name, shop.config(OFTEN))
        # A standby can only create a slot at a list of the running transactions.
        until("the slot", lambda: newest.sql("select pg_log_standby_snapshot()") and shop.slot("confirmed_flush_lsn"))
        newest.sql("insert into t values (1)", database=name)
        shop.values("t", 1)
        shop.stop()
        standby.sql("select pg_promote()")
        shop.sql("insert into t values (2)")
        shop.resume(OFTEN)
        shop.values("t", 2)
        assert warnings(shop) == ""


@pytest.mark.full
def test_the_offset_follows_a_promotion_during_the_stream(newest, folder, kafka, worker, name):
    shop = Shop(newest, kafka, worker, name)
    shop.sql(f"create table t (id int primary key); create publication {name} for table t")
    with newest.backup(folder / "standby", is_standby=True) as standby:
        shop.server = standby
        worker.put(name, shop.config(OFTEN))
        until("the slot", lambda: newest.sql("select pg_log_standby_snapshot()") and shop.slot("confirmed_flush_lsn"))
        newest.sql("insert into t values (1)", database=name)
        shop.values("t", 1)
        standby.sql("select pg_promote()")
        shop.sql("insert into t values (2)")
        until("the new timeline", lambda: offset(shop).get("timeline") == 2)
        shop.stop()
        shop.sql("insert into t values (3)")
        shop.resume()
        assert [row["id"] for _, row in shop.events("t", 3)] == [1, 2, 3]


@pytest.mark.full
def test_unchecked_not_null_and_generated_columns_of_version_18(newest, kafka, worker, name):
    shop = Shop(newest, kafka, worker, name)
    shop.sql(
        """create table t (id int primary key, n int, twice int generated always as (id * 2) stored,
        thrice int generated always as (id * 3) virtual); insert into t values (1, null);
        alter table t add constraint unchecked not null n not valid"""
    )
    shop.run()
    shop.values("t", 1)
    shop.sql("insert into t values (2, 2)")
    rows = [{"id": 1, "n": None, "twice": 2, "thrice": 3}, {"id": 2, "n": 2, "twice": 4, "thrice": 6}]
    until("the rows", lambda: list(compacted(shop, "t").values()) == rows)
    # This version skips changes without an error while their publication is missing.
    until("an offset", lambda: offset(shop) and "snapshot" not in offset(shop))
    shop.stop()
    shop.sql(f"drop publication {name}")
    shop.resume()
    worker.warning(name, "was missing")


def test_tables_that_a_new_publication_blocks_are_named_first(shop):
    shop.sql(
        """create table fine (id int primary key); create table whole (id int); create unlogged table scratch (id int);
        alter table whole replica identity full; create table roles (id int); insert into roles values (1);
        create table late (id int primary key deferrable); create table parts (id int) partition by list (id);
        create table part partition of parts default"""
    )

    def named(more):
        found = re.search("updates and deletes on (.*?), which", shop.worker.validation_warnings(shop.config(more)))
        return found and re.findall(r"public\.(\w+)", found[1])

    assert named({"table.include.list": "public.fine"}) == ["late", "part", "roles"]
    assert named(FILTERED | {"table.include.list": "public.fine"}) is None
    assert named(FILTERED | {"table.include.list": "public.parts"}) == ["part"]
    assert named({"replica.identity.autoset.values": "public.(late|part):FULL,public.fine:NOTHING"}) == [
        "fine",
        "roles",
    ]
    assert named({"snapshot.mode": "initial_only"}) is None
    shop.run(OFTEN)
    shop.worker.warning(shop.name, "updates and deletes on public.late, public.part")
    with pytest.raises(psycopg.Error, match="replica identity"):
        shop.sql("delete from roles")
    # A publication that exists, such as the one that Debezium has left, changes nothing for the application.
    assert named({}) is None
    # The next run finds the tables again, although it did not publish them.
    shop.stop()
    shop.sql("drop table late")
    shop.resume(OFTEN | {"max.batch.size": "100"})
    shop.worker.warning(shop.name, "updates and deletes on public.part")
    shop.sql("drop table parts; alter table roles replica identity full")
    until("the end of the warning", lambda: "updates and deletes on" not in warnings(shop))


@pytest.mark.full
def test_a_virtual_column_is_no_part_of_an_identity(newest, kafka, worker, name):
    shop = Shop(newest, kafka, worker, name)
    shop.sql("create table t (id int, twice int generated always as (id * 2)); alter table t replica identity full")
    assert "updates and deletes on public.t," in worker.validation_warnings(shop.config())
    shop.run()
    with pytest.raises(psycopg.Error, match="cannot delete"):
        shop.sql("delete from t")


@pytest.mark.full
def test_a_full_identity_needs_the_stored_generated_columns(newest, kafka, worker, name):
    shop = Shop(newest, kafka, worker, name)
    shop.sql("create table t (id int primary key, twice int generated always as (id * 2) stored)")
    config = shop.config({"replica.identity.autoset.values": "public.t:FULL"})
    assert worker.problems(config) == {}
    shop.sql(f"create publication {name} for tables in schema public")
    assert "updates and deletes on public.t." in str(worker.problems(config))
