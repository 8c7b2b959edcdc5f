"""One new database on PostgreSQL, MariaDB or SQLite, as the connectors of databases see it."""

import contextlib
import json
import pathlib
import sqlite3
from collections.abc import Mapping, Sequence
from typing import Any

from systems.mysql import BinlogServer
from systems.postgres import Postgres

SOURCE = "io.confluent.connect.jdbc.JdbcSourceConnector"
SINK = "io.confluent.connect.jdbc.JdbcSinkConnector"
DEBEZIUM_SINK = "io.debezium.connector.jdbc.JdbcSinkConnector"
Server = Postgres | BinlogServer | pathlib.Path


class Database:
    """`server` is a folder for SQLite. `options` follow `CREATE DATABASE name`."""

    def __init__(self, server: Server, name: str, options: str = "") -> None:
        self.server, self.name = server, name
        if isinstance(server, pathlib.Path):
            self.kind, self.url = "sqlite", f"jdbc:sqlite:{server}/{name}.db"
            self.sql("pragma journal_mode = wal")
        else:
            self.kind = "postgresql" if isinstance(server, Postgres) else "mysql"
            self.url = f"jdbc:{self.kind}://127.0.0.1:{server.port}/{name}"
            server.sql(f"create database {name} {options}")

    def config(self, connector: str) -> dict[str, object]:
        """The class and the keys of the connection."""
        config: dict[str, object] = {"connector.class": connector, "connection.url": self.url}
        if not isinstance(self.server, pathlib.Path):
            config["connection.username" if connector == DEBEZIUM_SINK else "connection.user"] = self.server.login
            config["connection.password"] = self.server.password
        return config

    def sql(self, text: str, parameters: Sequence[object] | None = None) -> list[Any]:
        """Runs one statement. `%s` stands for a parameter."""
        if not isinstance(self.server, pathlib.Path):
            return self.server.sql(text, parameters, self.name)
        path = self.server / f"{self.name}.db"
        with contextlib.closing(sqlite3.connect(path, timeout=60, isolation_level=None)) as connection:
            return connection.execute(text.replace("%s", "?") if parameters else text, parameters or ()).fetchall()

    def rows(self, query: str) -> list[Any]:
        """The rows of a query, or none while its table or column is missing."""
        try:
            return self.sql(query)
        except Exception as error:
            if any(words in str(error) for words in ["t exist", "no such", "Unknown column"]):
                return []
            raise


def with_schema(types: Mapping[str, Any], values: Mapping[str, object] | None) -> str:
    """A struct as `JsonConverter` writes it. A type is a name such as `int32` or `string?`, or a schema."""

    def field(name: str, kind: Any) -> Any:
        plain = {"type": kind.rstrip("?"), "optional": kind.endswith("?")} if isinstance(kind, str) else kind
        return {**plain, "field": name}

    schema = {"type": "struct", "fields": [field(name, kind) for name, kind in types.items()]}
    return json.dumps({"schema": schema, "payload": values}, separators=(",", ":"))


# A record with a null in a field that has a default, and the converter that keeps that null.
NULL_WITH_DEFAULT = with_schema({"n": "int32", "unit": {"type": "string", "optional": True, "default": "kg"}}, {"n": 1})
KEEPS_NULLS = {
    "value.converter": "JsonConverter",
    "value.converter.schemas.enable": True,
    "value.converter.replace.null.with.default": False,
}
