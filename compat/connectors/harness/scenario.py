"""What a connector's run under kills consists of. `chaos.py` drives it."""

import contextlib
import pathlib
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from harness.kafka import Kafka
from harness.process import Service
from harness.worker import Config

S = TypeVar("S", bound=Service)


class World:
    """The brokers, and the other systems that the scenarios share. Each of them is killed again and again."""

    def __init__(self, folder: pathlib.Path, kafka: Kafka, stack: contextlib.ExitStack) -> None:
        self.folder, self.kafka, self._stack = folder, kafka, stack
        self.systems: dict[str, Any] = {}
        # Scenarios of sinks send their records with this producer. It is flushed before `arrived` is called.
        self.producer = kafka.producer()

    def system(self, name: str, make: Callable[[pathlib.Path], S]) -> S:
        """The running system of this name. The first call makes it in a new folder."""
        if name not in self.systems:
            self.systems[name] = self._stack.enter_context(make(self.folder / name))
        found: S = self.systems[name]
        return found


class Scenario:
    """Numbers go in on one side of a connector, and must come out on the other."""

    name: str
    # A source runs on workers with `exactly.once.source.support=enabled`.
    transactional = False
    # What the manual promises. No number arrives twice:
    once = False
    # The first arrivals of the numbers are in ascending order:
    ordered = False
    # Negative numbers, from `-preloaded` to -1, that `prepare` has written for a snapshot. They may come in any order.
    preloaded = 0

    def prepare(self, world: World) -> Config:
        """Gets the systems, and creates tables and topics. Returns the connector's config."""
        raise NotImplementedError

    def is_listening(self) -> bool:
        """False while the running connector would still miss a write, for example before it has subscribed."""
        return True

    def write(self, numbers: range) -> None:
        """Writes the numbers, and returns when the system has acknowledged them.

        After an exception the numbers are in doubt: they may arrive or not, and are not written again. So drop a
        broken connection before raising. All calls come from one thread.
        """
        raise NotImplementedError

    def arrived(self) -> Iterable[int]:
        """All numbers on the far side, in their order and with repeats. Asserts what else must hold for a record."""
        raise NotImplementedError
