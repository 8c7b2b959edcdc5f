"""Measures the start, the memory and the look-ups of a registry. The third argument is the number of schemas."""

import json
import os
import random
import socket
import sys
import time

from confluent_kafka import Producer

from registry import BOOTSTRAP, Registry

TOPIC, SCHEMAS, CONNECTIONS = "_bench", int(sys.argv[3]), 16


def fill():
    """Five versions for each subject. A schema has 15 fields and about 900 bytes."""
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    for id in range(1, SCHEMAS + 1):
        fields = [{"name": f"field_{number}", "type": ["null", "string"], "default": None} for number in range(15)]
        schema = json.dumps({"type": "record", "name": f"Event{id}", "fields": fields}, separators=(",", ":"))
        place = {"subject": f"topic-{id // 5}-value", "version": id % 5 + 1}
        value = {**place, "id": id, "schema": schema, "deleted": False}
        producer.produce(TOPIC, json.dumps(value), json.dumps({"keytype": "SCHEMA", **place, "magic": 1}))
    assert producer.flush(120) == 0


def cpu_seconds(process):
    with open(f"/proc/{process.pid}/stat") as stat:
        return sum(map(int, stat.read().rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def look_ups(registry):
    """Each round sends one request on each connection, and then reads the answers."""
    connections = [socket.create_connection(("127.0.0.1", registry.port)) for _ in range(CONNECTIONS)]
    times, before = [], cpu_seconds(registry.process)
    for _ in range(8 * SCHEMAS // CONNECTIONS):
        sent = []
        for connection in connections:
            sent.append(time.perf_counter())
            connection.sendall(b"GET /schemas/ids/%d HTTP/1.1\r\nHost: localhost\r\n\r\n" % random.randint(1, SCHEMAS))
        for connection, start in zip(connections, sent):
            answer = connection.recv(65536)
            times.append(time.perf_counter() - start)
            assert answer.startswith(b"HTTP/1.1 200") and answer.endswith(b"}"), answer
    return len(times) / (cpu_seconds(registry.process) - before), sorted(times)[len(times) * 99 // 100]


with Registry(TOPIC, "leader.eligibility=false"):
    fill()
start = time.perf_counter()
with Registry(TOPIC) as registry:
    assert "schema" in registry.send("GET", f"/schemas/ids/{SCHEMAS}")
    served = time.perf_counter() - start
    rate, p99 = look_ups(registry)
    with open(f"/proc/{registry.process.pid}/status") as status:
        peak = next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) / 1024
print(f"{SCHEMAS} schemas: served after {served * 1000:.0f} ms (bar 500), at most {peak:.0f} MiB (bar 150)")
print(f"{rate:.0f} look-ups a CPU-second (bar 60000), p99 {p99 * 1000:.2f} ms (bar 2)")
