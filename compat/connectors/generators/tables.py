"""A random table in a database, random changes of it, and its comparison with a copy."""

import contextlib
import dataclasses
import random
import sqlite3
from collections.abc import Iterator
from typing import Any

import psycopg
import pymysql

from generators import mysql, postgres
from generators.types import FORMS, READERS, Type
from systems.sql import Database

NAMES = ["plain", "MiXed", "two words", "select", 'a"b', "a`b", "it's", "größe", "列", "1st", "a-b", "100%", "a\\b"]
POSTGRES_SESSION = "set timezone = 'UTC'; set datestyle = 'ISO'; set extra_float_digits = 1"


@dataclasses.dataclass
class Column:
    name: str
    type: Type
    values: list[str]
    rules: str = ""


def quote(database: Database, name: str) -> str:
    mark = "`" if database.kind == "mysql" else '"'
    return mark + name.replace(mark, mark * 2) + mark


@contextlib.contextmanager
def session(database: Database) -> Iterator[Any]:
    """A cursor whose time zone is UTC."""
    server: Any = database.server
    if database.kind == "sqlite":
        path = server / f"{database.name}.db"
        with contextlib.closing(sqlite3.connect(path, timeout=60, isolation_level=None)) as file:
            yield file.cursor()
        return
    with contextlib.closing(server.connect(database.name)) as connection, connection.cursor() as cursor:
        cursor.execute("set time_zone = '+00:00'" if database.kind == "mysql" else POSTGRES_SESSION)
        yield cursor


def tables(dice: random.Random, original: Database, copy: Database, count: int) -> list[Table]:
    """Creates tables that have, together, every type whose values the copy can hold."""
    generator = postgres if original.kind == "postgresql" else mysql
    original.sql(generator.PREPARATION)
    is_same_kind = original.kind == copy.kind
    types = [
        dataclasses.replace(it, values=[*it.values, *it.own]) if is_same_kind else it for it in generator.types(dice)
    ]
    types = [it for it in types if it.values]
    dice.shuffle(types)
    keys = [it for it in types if it.may_be_key]
    return [
        Table(dice, original, number, dice.sample(keys, dice.randint(1, 2)), types[number::count])
        for number in range(count)
    ]


class Table:
    """The column `n` numbers the rows. The row 0 is never deleted, and its `stage` tells how far a copy has come."""

    def __init__(self, dice: random.Random, database: Database, number: int, key: list[Type], others: list[Type]):
        self.dice, self.database, self.rows = dice, database, 0
        self.name = f"t{number}{dice.choice(NAMES)}x"
        self.quoted = quote(database, self.name)
        self.columns: list[Column] = []
        self.key = [self._column(it, is_key=True) for it in key]
        for it in others:
            self._column(it)
        dice.shuffle(self.columns)
        is_postgres = database.kind == "postgresql"
        is_deferrable = is_postgres and dice.random() < 0.3
        parts = ["n int not null", "stage int", *map(self._definition, self.columns)]
        names = ", ".join(quote(database, column.name) for column in self.key)
        parts.append(f"primary key ({names}){' deferrable' if is_deferrable else ''}")
        self.definition = f"create table {self.quoted} ({', '.join(parts)})"
        if is_deferrable or (is_postgres and dice.random() < 0.3):
            self.definition += f"; alter table {self.quoted} replica identity full"
        self.is_deferrable = is_deferrable
        database.sql(self.definition)

    def _column(self, type: Type, is_key: bool = False) -> Column:
        is_required = is_key or self.dice.random() < 0.3
        column = Column(f"{self.dice.choice(NAMES)}{len(self.columns)}", type, list(type.values))
        column.rules = "not null" if is_required else "null"
        if not is_required:
            column.values += ["null"] * (1 + len(type.values) // 4)
        # MySQL's long types take no constant as their default, and no default may be a query.
        is_long = self.database.kind == "mysql" and any(word in type.sql for word in ["text", "blob", "json"])
        constants = [] if is_long else [value for value in type.values if not value.endswith((")", "]"))]
        defaults = self.dice.choice([constants, type.defaults or constants])
        if defaults and self.dice.random() < 0.5:
            column.rules += f" default {self.dice.choice(defaults)}"
            column.values += [] if is_key else ["default"]
        self.columns.append(column)
        return column

    def _definition(self, column: Column) -> str:
        return f"{quote(self.database, column.name)} {column.type.sql} {column.rules}"

    def _insert(self) -> str:
        self.rows += 1
        values = [str(self.rows - 1), "0", *(self.dice.choice(column.values) for column in self.columns)]
        return f"insert into {self.quoted} values ({', '.join(values)})"

    def _update(self) -> str:
        columns = self.dice.sample(self.columns, self.dice.randint(1, 2))
        pairs = ", ".join(f"{quote(self.database, it.name)} = {self.dice.choice(it.values)}" for it in columns)
        return f"update {self.quoted} set {pairs} where n % 5 = {self.dice.randrange(5)}"

    def _delete(self) -> str:
        return f"delete from {self.quoted} where n = {self.dice.randint(1, self.rows)}"

    def _swap_keys(self) -> str:
        """The first rows pass their keys on to each other."""
        pairs = ", ".join(f"{name} = other.{name}" for name in (quote(self.database, it.name) for it in self.key))
        rows = f"(select *, coalesce(lead(n) over (order by n), 0) as next from {self.quoted} where n < 9)"
        return f"update {self.quoted} own set {pairs} from {rows} other where own.n = other.next"

    def _run(self, statements: list[str]) -> None:
        with session(self.database) as cursor:
            for statement in statements:
                # Random keys may be equal.
                with contextlib.suppress(psycopg.errors.UniqueViolation, pymysql.err.IntegrityError):
                    cursor.execute(statement)

    def fill(self) -> None:
        self._run([self._insert() for _ in range(15)])

    def change(self) -> None:
        """Inserts, updates and deletes rows, and adds a column between them."""
        kinds = [self._insert, self._insert, self._update, self._update, self._delete]
        kinds += [self._swap_keys] if self.is_deferrable else []
        statements = [self.dice.choice(kinds)() for _ in range(25)]
        if self.database.kind == "mysql":
            # The source then has these columns from the user's DDL. The server shows BOOLEAN and JSON as other types.
            columns = [it for it in self.dice.sample(self.columns, 5) if it.type.sql not in ["boolean", "json"]]
            clauses = ", ".join(f"modify {self._definition(it)}" for it in columns)
            statements.append(f"alter table {self.quoted} {clauses}")
        added = self.dice.choice(self.columns).type
        self.columns.append(Column("added", added, [*added.values, "null"], "null"))
        statements.append(f"alter table {self.quoted} add {self._definition(self.columns[-1])}")
        self._run(statements + [self.dice.choice(kinds)() for _ in range(15)])

    def mark(self, stage: int) -> None:
        self.database.sql(f"update {self.quoted} set stage = {stage} where n = 0")

    def stage(self, copy: Database) -> int | None:
        rows = copy.rows(f"select stage from {quote(copy, self.name)} where n = 0")
        return rows[0][0] if rows else None

    def _content(self, database: Database) -> list[Any]:
        def read(column: Column) -> str:
            readers, name = READERS[database.kind], quote(database, column.name)
            reader = readers.get(column.type.form, readers[""]).format(name)
            return f"{name} is null, {reader}"

        with session(database) as cursor:
            # The limit overrides the server's sql_select_limit.
            cursor.execute(
                f"select n, {', '.join(map(read, self.columns))} from {quote(database, self.name)} order by n limit 99999"
            )
            return list(cursor.fetchall())

    def differences(self, copy: Database) -> list[str]:
        ours, theirs = self._content(self.database), self._content(copy)
        numbers = [[row[0] for row in rows] for rows in (ours, theirs)]
        if numbers[0] != numbers[1]:
            return [f"the rows {numbers[0]} became {numbers[1]}: {self.definition}"]
        found = {}
        for pair in zip(ours, theirs, strict=True):
            for place, column in enumerate(self.columns):
                values = [None if row[1 + 2 * place] else row[2 + 2 * place] for row in pair]
                one, other = (None if value is None else FORMS[column.type.form](value) for value in values)
                if one != other:
                    found[place] = f"{self._definition(column)}: {values[0]!r:.80} became {values[1]!r:.80}"
        return list(found.values())
