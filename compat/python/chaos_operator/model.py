"""What the primary has acknowledged, and so what every complete copy or backup must have. It does no I/O."""

from dataclasses import dataclass, field
from typing import NamedTuple

# Each transaction writes the same value to both topics, and moves the group past its debit.
LEDGER = ["debits", "credits"]
TOPICS = [*LEDGER, "events", "profiles"]
COMPACTED = "profiles"
GROUP = "workers"


class Record(NamedTuple):
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None


class Acl(NamedTuple):
    user: str
    operation: str
    topic: str


Place = tuple[str, int]
Logs = dict[Place, list[Record]]


def latest(records: list[Record]) -> dict[bytes | None, bytes]:
    values = {record.key: record.value for record in records}
    return {key: value for key, value in values.items() if value is not None}


@dataclass
class Partition:
    required: list[Record] = field(default_factory=list)
    # These may exist. Each cluster deletes at its own pace, and a kill can undo a deletion.
    optional: set[Record] = field(default_factory=set)
    group_offset: int | None = None

    def end(self) -> int:
        return max((record.offset + 1 for record in [*self.required, *self.optional]), default=0)

    def delete_before(self, offset: int) -> None:
        self.optional.update(record for record in self.required if record.offset < offset)
        self.required = [record for record in self.required if record.offset >= offset]

    def check(self, place: Place, found: list[Record], end: int | None = None) -> None:
        """Checks that `found` is a prefix of this log that reaches `end`, by default the whole log."""
        foreign = sorted(record.offset for record in set(found) - set(self.required) - self.optional)
        assert not foreign, f"{place} has aborted or foreign records at the offsets {foreign[:10]}"
        end = max(self.end() if end is None else end, found[-1].offset + 1 if found else 0)
        expected = [record for record in self.required if record.offset < end]
        if place[0] == COMPACTED:
            keys = {key for key, _ in latest(found).items() ^ latest(expected).items()}
            assert not keys, f"{place} has stale or missing values for the keys {keys}"
        else:
            lost = sorted(record.offset for record in set(expected) - set(found))
            assert not lost, f"{place} lacks {len(lost)} of {len(expected)} records, offsets {lost[0]} to {lost[-1]}"


@dataclass
class Topic:
    partitions: list[Partition]
    configs: dict[str, str]
    # The effective values when the topic was created, also those from the brokers' properties.
    inherited: dict[str, str]
    is_tiered: bool = False

    def effective_configs(self) -> dict[str, str]:
        return self.inherited | self.configs


@dataclass
class Model:
    topics: dict[str, Topic] = field(default_factory=dict)
    acls: set[Acl] = field(default_factory=set)

    def partitions(self, topics: list[str]) -> dict[Place, Partition]:
        return {(name, index): log for name in topics for index, log in enumerate(self.topics[name].partitions)}
