"""The search sink with a real OpenSearch."""

import json
from collections.abc import Iterable

from harness.scenario import Scenario, World
from harness.worker import STRING, Config
from systems.search import OpenSearch

KEYS = 7


class Search(Scenario):
    """Each number has a document. It also replaces one of a few others, which must end with their highest number."""

    once = True

    def __init__(self, name: str, own: Config) -> None:
        self.name, self.own, self.last = name, own, dict[str, int]()

    def prepare(self, world: World) -> Config:
        self.server, self.producer = world.system("opensearch", OpenSearch), world.producer
        world.kafka.create(self.name, 3)
        converters = {
            "key.converter": STRING,
            "value.converter": "JsonConverter",
            "value.converter.schemas.enable": False,
        }
        return {"topics": self.name, "tasks.max": 2, "connection.url": self.server.url, **converters, **self.own}

    def write(self, numbers: range) -> None:
        for number in numbers:
            self.last[f"last-{number % KEYS}"] = number
            for key in [f"last-{number % KEYS}", str(number)]:
                self.producer.produce(self.name, json.dumps({"number": number}), key)

    def arrived(self) -> Iterable[int]:
        numbers = {id: document["number"] for id, document in self.server.documents(self.name).items()}
        # A last number counts as missing until the document that it replaces has it too.
        missing = {number for key, number in self.last.items() if numbers.pop(key, None) != number}
        return [number for number in numbers.values() if number not in missing]


SCENARIOS = [
    Search("search-versions", {"connector.class": "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector"}),
    Search("search-upserts", {"connector.class": "ElasticsearchSinkConnector", "write.method": "upsert"}),
]
