"""The time from a commit in PostgreSQL until a consumer has the change: `python -m benches.postgres_latency`.

The clock starts before the INSERT is sent, so the figures include PostgreSQL's commit and the consumer's fetch.
"""

import argparse
import concurrent.futures
import contextlib
import json
import statistics
import time

import confluent_kafka

from harness.kafka import Kafka
from harness.process import scratch
from harness.worker import Worker
from systems.postgres import Postgres

BAR_MS = 50
# The first changes also wait for the table's description and the producer's start.
WARM_UP_SECONDS = 2


def write(server: Postgres, name: str, count: int, rate: int) -> None:
    """Commits one row at a time. Each row holds the time before its INSERT."""
    with server.connect(name) as database:
        start = time.monotonic()
        for number in range(count):
            time.sleep(max(0.0, start + number / rate - time.monotonic()))
            database.execute("insert into t (sent, text) values (%s, %s)", [time.monotonic_ns(), "x" * 200])


def measure(kafka: Kafka, server: Postgres, worker: Worker, name: str, seconds: int, rate: int) -> list[float]:
    """The milliseconds of each change."""
    topic, count = f"{name}.public.t", (seconds + WARM_UP_SECONDS) * rate
    kafka.create(topic)
    server.sql(f"create database {name}")
    server.sql("create table t (id serial primary key, sent bigint, text text)", database=name)
    worker.run_connector(name, server.changes(name))
    delays: list[float] = []
    with contextlib.closing(kafka.consumer()) as consumer, concurrent.futures.ThreadPoolExecutor(1) as threads:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
        writing = threads.submit(write, server, name, count, rate)
        while len(delays) < count:
            if (message := consumer.poll(60)) is None:
                raise TimeoutError(f"only {len(delays)} of {count} changes have arrived: {writing.exception()}")
            if not message.error():
                delays.append((time.monotonic_ns() - json.loads(message.value())["after"]["sent"]) / 1e6)
    return delays[WARM_UP_SECONDS * rate :]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--rate", type=int, default=500, help="commits a second")
    options, slowest = parser.parse_args(), 0.0
    with scratch() as folder, Kafka(folder / "kafka") as kafka, Postgres(folder / "postgres") as server:
        for name, support in [("at_least_once", "disabled"), ("exactly_once", "enabled")]:
            with Worker(folder / name, kafka, name, {"exactly.once.source.support": support}) as worker:
                delays = measure(kafka, server, worker, name, options.seconds, options.rate)
            cuts = statistics.quantiles(delays, n=100)
            print(f"{name:14} {len(delays)} changes: p50 {cuts[49]:.1f}, p99 {cuts[98]:.1f}, max {max(delays):.1f} ms")
            slowest = max(slowest, cuts[98])
    if slowest > BAR_MS:
        raise SystemExit(f"p99 is above {BAR_MS} ms")


if __name__ == "__main__":
    main()
