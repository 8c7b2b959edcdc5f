"""The changes of PostgreSQL, exactly once: a snapshot while rows are inserted, and then the stream."""

import json
from collections.abc import Iterable

from harness.scenario import Scenario, World
from harness.worker import Config
from systems.postgres import Postgres

DATABASE = "changes_of_postgres"
TOPIC = f"{DATABASE}.public.numbers"


class Changes(Scenario):
    name = "postgres"
    transactional = once = ordered = True
    preloaded = 20_000

    def prepare(self, world: World) -> Config:
        self.kafka, self.server = world.kafka, world.system("postgres", Postgres)
        self.kafka.create(TOPIC)
        self.server.sql(f"create database {DATABASE}")
        fill = f"insert into numbers select generate_series(-{self.preloaded}, -1)"
        self.server.sql(f"create table numbers (n bigint primary key); {fill}", database=DATABASE)
        small = {"max.batch.size": 250, "extended.headers.enabled": False}
        return self.server.changes(DATABASE) | small | {"exactly.once.support": "required"}

    def write(self, numbers: range) -> None:
        insert = f"insert into numbers select generate_series({numbers.start}, {numbers.stop - 1})"
        self.server.sql(insert, database=DATABASE)

    def arrived(self) -> Iterable[int]:
        return [json.loads(message.value())["after"]["n"] for message in self.kafka.records(TOPIC)]


SCENARIOS = [Changes()]
