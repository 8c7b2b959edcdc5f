"""The changes of MariaDB and MySQL, exactly once, while the table is altered and the binlog rotates."""

import json
from collections.abc import Iterable

from harness.scenario import Scenario, World
from harness.worker import Config
from systems.mysql import BinlogServer, MariaDb, MySql


class BinlogChanges(Scenario):
    transactional = once = ordered = True
    # Rows of the snapshot are not counted: a snapshot that is killed starts again, and repeats them.
    connector: str

    def start_server(self, world: World) -> BinlogServer:
        raise NotImplementedError

    def prepare(self, world: World) -> Config:
        self.kafka, self.server, self.writes = world.kafka, self.start_server(world), 0
        self.topic = f"{self.name}.changes.numbers"
        self.server.sql("create database changes")
        self.server.sql("create table changes.numbers (n bigint primary key, word varchar(300) charset latin1)")
        self.server.sql("insert into changes.numbers values (-1, '')")
        self.kafka.create(self.topic)
        return {
            **self.server.source(self.name, self.kafka.bootstrap, self.connector),
            "database.include.list": "changes",
            "exactly.once.support": "required",
            # Polls then end inside transactions.
            "max.batch.size": 3,
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": False,
        }

    def is_listening(self) -> bool:
        return bool(self.kafka.records(self.topic))

    def write(self, numbers: range) -> None:
        self.writes += 1
        if self.writes % 10 == 0:
            self.alter()
        rows = [f"({number}, '{self.word(number)}')" for number in numbers]
        inserts = [
            f"insert into numbers (n, word) values {','.join(rows[at : at + 2])};" for at in range(0, len(rows), 2)
        ]
        self.server.script(f"begin; {''.join(inserts)} commit", "changes")

    def alter(self) -> None:
        """Each step moves the columns, so a row that is read with another definition is wrong or is refused."""
        has_extra = self.server.sql("show columns from changes.numbers like 'extra'")
        change = "drop extra, modify word varchar(300) charset latin1 first"
        if not has_extra:
            change = "add extra int default 7 first, modify word varchar(300) charset utf16 after n"
        self.server.sql(f"alter table changes.numbers {change}")
        if self.writes % 70 == 0:
            self.server.sql("flush binary logs")

    @staticmethod
    def word(number: int) -> str:
        return f"é{number}"

    def arrived(self) -> Iterable[int]:
        for message in self.kafka.records(self.topic):
            change = json.loads(message.value())
            if change["op"] != "r":
                row = change["after"]
                assert row["word"] == self.word(row["n"]) and row.get("extra", 7) == 7, change
                yield row["n"]


class MariaDbChanges(BinlogChanges):
    name, connector = "mariadb-changes", "MariaDbConnector"

    def start_server(self, world: World) -> BinlogServer:
        return world.system("mariadb", MariaDb)


class MySqlChanges(BinlogChanges):
    name, connector = "mysql-changes", "MySqlConnector"

    def start_server(self, world: World) -> BinlogServer:
        return world.system("mysql", MySql)


SCENARIOS = [MariaDbChanges(), MySqlChanges()]
