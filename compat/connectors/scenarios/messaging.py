"""The sources and sinks of MQTT, RabbitMQ and Redis."""

import json
import re
import time
from collections.abc import Iterable

from harness.scenario import Scenario, World
from harness.worker import BYTES, JSON, STRING, Config
from systems.mosquitto import Mosquitto
from systems.rabbitmq import RabbitMq
from systems.redis import Redis

PLAIN = {"key.converter": STRING, "value.converter": BYTES, "errors.retry.delay.max.ms": 2000}
PLAIN_JSON = {"value.converter": JSON, "value.converter.schemas.enable": False}


class Messaging(Scenario):
    ordered = True

    def config(self, world: World, connector: str, more: Config) -> Config:
        """Also creates the scenario's topic."""
        self.world = world
        world.kafka.create(self.name)
        return {"connector.class": connector, **PLAIN, **more}


class Source(Messaging):
    def arrived(self) -> Iterable[int]:
        return [int(record.value()) for record in self.world.kafka.records(self.name)]


class Sink(Messaging):
    def write(self, numbers: range) -> None:
        for number in numbers:
            self.world.producer.produce(self.name, str(number), str(number))


class MqttSource(Source):
    """Mosquitto confirms a message that it has only in memory. So a number counts when Mosquitto has also saved it."""

    name = "mqtt-source"
    qos = 1

    def prepare(self, world: World) -> Config:
        self.server = world.system("mosquitto", Mosquitto)
        own = {
            "mqtt.topics": self.name,
            "kafka.topic": self.name,
            "mqtt.qos": self.qos,
            "mqtt.clean.session.enabled": False,
        }
        return self.config(world, "io.confluent.connect.mqtt.MqttSourceConnector", self.server.settings() | own)

    def is_listening(self) -> bool:
        if f"Sending SUBACK to barnabas-{self.name}-0" not in self.server.log():
            return False
        self.server.save()
        return True

    def write(self, numbers: range) -> None:
        process = self.server.process
        self.server.publish(self.name, [str(number).encode() for number in numbers], self.qos)
        self.server.save()
        assert process is self.server.process


class MqttTransactionalSource(MqttSource):
    """A message that was acknowledged before its transaction's commit would be lost with an abort."""

    name = "mqtt-transactions"
    transactional = True
    qos = 2


class MqttSink(Sink):
    """A killed Mosquitto loses messages on their way to a subscriber, so its log tells what it has received.

    The log shows topics and no payloads. A number travels as the record's time of day, which becomes the topic.
    """

    name = "mqtt-sink"

    def prepare(self, world: World) -> Config:
        self.server, self.midnight = world.system("mosquitto", Mosquitto), int(time.time()) // 86400 * 86_400_000
        own = {
            "topics": self.name,
            "mqtt.qos": 1,
            "mqtt.retained.enabled": False,
            "transforms": "time",
            "transforms.time.type": "org.apache.kafka.connect.transforms.TimestampRouter",
            "transforms.time.timestamp.format": "HH/mm/ss/SSS",
        }
        return self.config(world, "io.confluent.connect.mqtt.MqttSinkConnector", self.server.settings() | own)

    def write(self, numbers: range) -> None:
        for number in numbers:
            self.world.producer.produce(self.name, str(number), timestamp=self.midnight + number)

    def arrived(self) -> Iterable[int]:
        times = re.findall(rf"Received PUBLISH from .* '{self.name}-(\d+)/(\d+)/(\d+)/(\d+)'", self.server.log())
        return [
            ((int(hour) * 60 + int(minute)) * 60 + int(second)) * 1000 + int(ms) for hour, minute, second, ms in times
        ]


class RabbitMqSource(Source):
    name = "rabbitmq-source"

    def prepare(self, world: World) -> Config:
        self.server = world.system("rabbitmq", RabbitMq)
        self.server.declare(self.name)
        own = {"rabbitmq.queue": self.name, "kafka.topic": self.name}
        return self.config(world, "io.confluent.connect.rabbitmq.RabbitMQSourceConnector", self.server.settings() | own)

    def write(self, numbers: range) -> None:
        self.server.publish(self.name, [str(number).encode() for number in numbers])


class RabbitMqSink(Sink):
    name = "rabbitmq-sink"

    def prepare(self, world: World) -> Config:
        self.server = world.system("rabbitmq", RabbitMq)
        self.server.declare(self.name)
        route = {"rabbitmq.exchange": "", "rabbitmq.routing.key": self.name, "rabbitmq.delivery.mode": "PERSISTENT"}
        own = {"topics": self.name, **route, **self.server.settings()}
        return self.config(world, "io.confluent.connect.rabbitmq.sink.RabbitMQSinkConnector", own)

    def arrived(self) -> Iterable[int]:
        return [int(body) for _, body in self.server.messages(self.name)]


class RedisSource(Source):
    name = "redis-source"
    transactional = once = True

    def prepare(self, world: World) -> Config:
        self.server = world.system("redis", Redis)
        own = {"redis.uri": self.server.uri, "redis.stream.name": self.name, "exactly.once.support": "required"}
        return self.config(world, "com.redis.kafka.connect.RedisStreamSourceConnector", PLAIN_JSON | own)

    def write(self, numbers: range) -> None:
        with self.server.client() as client:
            for number in numbers:
                client.xadd(self.name, {"number": number})

    def arrived(self) -> Iterable[int]:
        return [int(json.loads(record.value())["body"]["number"]) for record in self.world.kafka.records(self.name)]


class RedisSink(Sink):
    """A list shows every repeat."""

    name = "redis-sink"
    once = True

    def prepare(self, world: World) -> Config:
        self.server = world.system("redis", Redis)
        own = {"topics": self.name, "redis.uri": self.server.uri, "redis.type": "LIST"}
        return self.config(world, "com.redis.kafka.connect.RedisSinkConnector", own)

    def arrived(self) -> Iterable[int]:
        return [int(member) for member in self.server.client().lrange(self.name, 0, -1)]


class RedisCacheSink(Sink):
    """Keys show neither order nor repeats."""

    name = "redis-cache-sink"
    ordered = False

    def prepare(self, world: World) -> Config:
        self.server = world.system("redis", Redis)
        own = {"topics": self.name, "redis.hosts": f"127.0.0.1:{self.server.port}", "redis.password": Redis.password}
        return self.config(world, "com.github.jcustenborder.kafka.connect.redis.RedisSinkConnector", own)

    def arrived(self) -> Iterable[int]:
        client = self.server.client(1)
        keys = client.keys("[0-9]*")
        assert not keys or client.mget(keys) == keys
        return [int(key) for key in keys]


SCENARIOS = [
    MqttSource(),
    MqttTransactionalSource(),
    MqttSink(),
    RabbitMqSource(),
    RabbitMqSink(),
    RedisSource(),
    RedisSink(),
    RedisCacheSink(),
]
