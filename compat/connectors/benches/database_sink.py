"""Records for each CPU-second of the worker: Barnabas's database sink against Debezium's JDBC sink on Kafka's worker.

Both get the same connector JSON and the same records: an order of eight fields, as JSON with its schema. The CPU time
is that of the worker's process alone. It is measured after a warm-up, and the two tables are compared at the end.
"""

import argparse
import base64
import contextlib
import json
import time
from collections.abc import Iterator

from harness import install
from harness.kafka import Kafka
from harness.process import scratch, until
from harness.worker import JavaWorker, Worker
from systems.mysql import MariaDb
from systems.postgres import Postgres
from systems.sql import DEBEZIUM_SINK, Database, with_schema

DEBEZIUM = "3.6.0.Final"
ORDER = {
    "id": "int64",
    "customer": "int32",
    "product": "string",
    "note": "string?",
    "weight": "double",
    "paid": "boolean",
    "price": {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
    "placed": {"type": "int64", "name": "io.debezium.time.MicroTimestamp"},
}
TABLE = """create table orders (id bigint primary key, customer integer, product varchar(40), note text,
    weight double precision, paid boolean, price decimal(12, 2), placed {})"""


def orders(ids: range) -> Iterator[tuple[str, str]]:
    for id in ids:
        price = base64.b64encode((id * 37 % 1_000_000).to_bytes(3, "big")).decode()
        note = None if id % 3 else f"Leave order {id} at the neighbour's door"
        values = [id, id % 9973, f"product-{id % 500}", note, id % 800 / 8, id % 2 == 0, price, 17 * 10**14 + id * 1001]
        yield with_schema({"id": "int64"}, {"id": id}), with_schema(ORDER, dict(zip(ORDER, values, strict=True)))


def wait_for(worker: Worker, database: Database, count: int) -> None:
    """Asks the worker seldom, since its answers cost CPU time too."""
    asked = time.monotonic()

    def has_all() -> bool:
        nonlocal asked
        if time.monotonic() > asked + 20:
            asked, jobs = time.monotonic(), worker.jobs("sink")
            assert all(job["state"] != "FAILED" for job in jobs), jobs
        return bool(database.sql("select max(id) from orders") == [(count - 1,)])

    until(f"{count} rows in {database.name}", has_all, 3600)


def measure(worker: Worker, kafka: Kafka, database: Database, arguments: argparse.Namespace) -> dict[str, float]:
    topic, total = database.name, arguments.warm_up + arguments.records
    database.sql(TABLE.format("timestamp" if database.kind == "postgresql" else "datetime(6)"))
    kafka.create(topic)
    kafka.produce(topic, orders(range(arguments.warm_up)))
    config = {"topics": topic, "collection.name.format": "orders", "primary.key.mode": "record_key"}
    with worker:
        worker.run_connector("sink", {**database.config(DEBEZIUM_SINK), **config, "insert.mode": arguments.mode})
        wait_for(worker, database, arguments.warm_up)
        # The records wait in the topic, so that both sinks get full batches.
        worker.ask("PUT", "/connectors/sink/pause")
        until("the pause", lambda: all(job["state"] == "PAUSED" for job in worker.jobs("sink")))
        kafka.produce(topic, orders(range(arguments.warm_up, total)))
        cpu, start = worker.cpu_seconds(), time.monotonic()
        worker.ask("PUT", "/connectors/sink/resume")
        wait_for(worker, database, total)
        cpu, seconds = max(worker.cpu_seconds() - cpu, 0.01), time.monotonic() - start
    count = arguments.records
    return {"cpu_seconds": round(cpu, 2), "per_cpu_second": round(count / cpu), "per_second": round(count / seconds)}


def digest(database: Database) -> object:
    row = f"md5(concat_ws('|', {', '.join(ORDER)}))"
    number = f"('x' || left({row}, 8))::bit(32)::bigint" if database.kind == "postgresql" else f"crc32({row})"
    return database.sql(f"select count(*), sum({number}) from orders")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--records", type=int, default=500_000)
    parser.add_argument("--warm-up", type=int, default=300_000)
    parser.add_argument("--database", choices=["postgres", "mariadb"], default="postgres")
    parser.add_argument("--mode", choices=["upsert", "insert"], default="upsert")
    arguments = parser.parse_args()
    plugin = install.debezium("jdbc", DEBEZIUM)
    with scratch() as folder, contextlib.ExitStack() as stack:
        kafka = stack.enter_context(Kafka(folder / "kafka"))
        server = Postgres(folder / "server") if arguments.database == "postgres" else MariaDb(folder / "server")
        stack.enter_context(server)
        # These are the defaults of Kafka's worker, which the harness changes.
        properties = {"offset.flush.interval.ms": 60_000, "heartbeat.interval.ms": 3000, "session.timeout.ms": 10_000}
        properties |= {"consumer.heartbeat.interval.ms": 3000, "consumer.session.timeout.ms": 45_000}
        java = JavaWorker(folder / "java", kafka, "java", [plugin], properties)
        java.options = ["-Xms256m", "-Xmx2g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
        workers = {"barnabas": Worker(folder / "barnabas", kafka, "barnabas", properties), "debezium": java}
        databases = {name: Database(server, name) for name in workers}
        if arguments.database == "mariadb":
            for database in databases.values():
                database.url = database.url.replace("jdbc:mysql:", "jdbc:mariadb:")
        figures = {name: measure(worker, kafka, databases[name], arguments) for name, worker in workers.items()}
        assert digest(databases["barnabas"]) == digest(databases["debezium"]), "the tables differ"
    ratio = figures["barnabas"]["per_cpu_second"] / figures["debezium"]["per_cpu_second"]
    print(json.dumps({**vars(arguments), **figures, "ratio": round(ratio, 1)}, indent=2))


if __name__ == "__main__":
    main()
