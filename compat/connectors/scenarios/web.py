"""The HTTP sink and the poll source with a server that is killed too, and the webhook."""

import concurrent.futures
import contextlib
import http.client
import json
from collections.abc import Iterable

from harness.process import free_port, until
from harness.scenario import Scenario, World
from harness.worker import STRING, Config
from systems.web import Lists, call

RETRIES = {
    "retry.backoff.ms": 100,
    "max.retries": 4,
    "value.converter": "JsonConverter",
    "value.converter.schemas.enable": False,
}


class Sink(Scenario):
    name, ordered = "web-sink", True

    def prepare(self, world: World) -> Config:
        self.lists, self.producer = world.system("lists", Lists), world.producer
        world.kafka.create(self.name)
        return {
            "connector.class": "io.confluent.connect.http.HttpSinkConnector",
            "topics": self.name,
            "http.api.url": self.lists.url + "/${topic}",
            "request.body.format": "json",
            "batch.max.size": 7,
            **RETRIES,
        }

    def write(self, numbers: range) -> None:
        for number in numbers:
            self.producer.produce(self.name, str(number))

    def arrived(self) -> Iterable[int]:
        return self.lists.items(self.name)


class Source(Scenario):
    def open(self, world: World) -> None:
        self.kafka = world.kafka
        self.kafka.create(self.name)

    def arrived(self) -> Iterable[int]:
        return [int(record.value()) for record in self.kafka.records(self.name)]


class Poll(Source):
    ordered = True

    def __init__(self, name: str, mode: str, transactional: bool) -> None:
        self.name, self.mode, self.transactional, self.once = name, mode, transactional, transactional

    def prepare(self, world: World) -> Config:
        self.open(world)
        self.lists = world.system("lists", Lists)
        return {
            "connector.class": "io.confluent.connect.http.HttpSourceConnector",
            "url": self.lists.url + "/${entityName}?from=${offset}",
            "entity.names": self.name,
            "http.offset.mode": self.mode,
            "http.response.data.json.pointer": "/items",
            "http.next.page.json.pointer": "/next",
            "request.interval.ms": 200,
            **RETRIES,
        }

    def write(self, numbers: range) -> None:
        assert call(self.lists.port, "POST", f"/{self.name}", json.dumps(list(numbers)).encode())[0] == 200


class Webhook(Source):
    """The sender repeats a request until it gets 200, so a record can arrive twice."""

    def __init__(self, name: str, transactional: bool) -> None:
        self.name, self.transactional = name, transactional

    def prepare(self, world: World) -> Config:
        self.open(world)
        self.port = free_port()
        return {
            "connector.class": "barnabas.connect.WebhookSourceConnector",
            "topic": self.name,
            "webhook.listen.address": "127.0.0.1",
            "webhook.port": self.port,
            "webhook.secret": "token",
            "value.converter": STRING,
        }

    def send(self, number: int) -> bool:
        with contextlib.suppress(OSError, http.client.HTTPException):
            return call(self.port, "POST", "/", str(number).encode(), {"Authorization": "Bearer token"})[0] == 200
        return False

    def write(self, numbers: range) -> None:
        def deliver(number: int) -> bool:
            return until("the webhook", lambda: self.send(number), 60)

        with concurrent.futures.ThreadPoolExecutor(len(numbers)) as pool:
            list(pool.map(deliver, numbers))


SCENARIOS = [
    Sink(),
    Poll("web-poll", "SIMPLE_INCREMENTING", transactional=False),
    Poll("web-poll-cursor", "CURSOR_PAGINATION", transactional=True),
    Webhook("web-hook", transactional=False),
    Webhook("web-hook-committed", transactional=True),
]
