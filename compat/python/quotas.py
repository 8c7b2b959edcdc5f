"""Produces and consumes as fast as the broker allows, with three librdkafka clients each that share a client id.

Usage: quotas.py BOOTSTRAP SECONDS BYTES_PER_SECOND. Prints `produce RATE` and `fetch RATE`, in bytes of values a second.
"""

import statistics
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

VALUE = bytes(10_000)
CLIENTS = 3
# The rate is measured after this time, because a new account starts with a credit.
WARM_UP_SECONDS = 3

bootstrap, seconds, quota = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
totals = {"produce": 0, "fetch": 0}


def on_delivery(error, _):
    assert error is None, error
    totals["produce"] += len(VALUE)


# A client without a quota writes twice as much as the consumers may read.
filler = Producer({"bootstrap.servers": bootstrap, "enable.metrics.push": False})
for number in range(2 * quota * (WARM_UP_SECONDS + seconds) // len(VALUE)):
    filler.produce("read", VALUE, partition=number % CLIENTS)
assert filler.flush(120) == 0

config = {"bootstrap.servers": bootstrap, "client.id": "limited"}
producers = [Producer(config) for _ in range(CLIENTS)]
consumers = [Consumer({**config, "group.id": "g", "enable.auto.commit": False}) for _ in range(CLIENTS)]
for partition, consumer in enumerate(consumers):
    consumer.assign([TopicPartition("read", partition, 0)])

samples = []
start = time.monotonic() + WARM_UP_SECONDS
while (now := time.monotonic() - start) < seconds:
    for producer in producers:
        producer.poll(0)
        for _ in range(100 - len(producer)):
            producer.produce("written", VALUE, on_delivery=on_delivery)
    for consumer in consumers:
        totals["fetch"] += sum(len(record) for record in consumer.consume(10_000, 0))
    if now > 0:
        samples.append({"time": now, **totals})
    time.sleep(0.02)

# The totals grow in steps of whole requests, so the rate is the slope of a line through all samples.
for name in totals:
    line = statistics.linear_regression([one["time"] for one in samples], [one[name] for one in samples])
    print(name, line.slope)
for producer in producers:
    assert producer.flush(60) == 0
