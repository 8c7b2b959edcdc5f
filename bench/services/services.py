#!/usr/bin/env python3
"""Measures the console's search and live view, and fails if one is over its limit.

    BARNABAS_BINARY=target/release/barnabas bench/console-messages.py [--mib 10240]

The console runs as a process beside the node, so that its memory and CPU time can be told from the broker's.
"""

import argparse
import contextlib
import json
import os
import re
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

# A node would take the variable for one of its settings.
BINARY = os.environ.pop("BARNABAS_BINARY", "target/release/barnabas")
RECORD_BYTES = 1000
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
misses = []


def report(what, value, limit, unit):
    print(f"    {what}: {value:.1f} {unit} (limit {limit})", flush=True)
    if value > limit:
        misses.append(what)


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


@contextlib.contextmanager
def running(arguments, ready):
    """A process of the binary, and its first line that matches `ready`."""
    process = subprocess.Popen([BINARY, *arguments], stdout=subprocess.PIPE, text=True)
    try:
        found = next(filter(None, (re.search(ready, line) for line in process.stdout)))
        threading.Thread(target=process.stdout.read, daemon=True).start()
        yield process.pid, found
    finally:
        process.kill()
        process.wait()


def cpu_seconds(pid):
    with open(f"/proc/{pid}/stat") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def own_mib(pid):
    """The resident memory without the pages of the binary."""
    with open(f"/proc/{pid}/status") as file:
        return int(re.search(r"RssAnon:\s*(\d+)", file.read())[1]) / 1024


class Site:
    def __init__(self, servers, node, console, url):
        self.servers, self.node, self.console = servers, node, console
        with HTTP.open(f"{url}/api/me") as answer:
            self.api = f"{url}/api/clusters/{json.load(answer)['clusters'][0]['cluster_id']}"

    def tool(self, line):
        command = [BINARY, *line.split(), "--bootstrap-server", self.servers]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def produce(self, topic, records, options):
        return self.tool(f"kafka-producer-perf-test --topic {topic} --num-records {records} {options}")

    def events(self, topic, query):
        with HTTP.open(f"{self.api}/topics/{topic}/messages?{query}") as answer:
            yield from map(json.loads, answer)


def search(site, topic, records):
    """Searches for a word that no record has. Each search is stopped once, and goes on from its cursor."""
    for start in ["beginning", "end"]:
        list(site.events(topic, "limit=1"))
        before, began, slowest = own_mib(site.console), time.monotonic(), 0
        most, read, cursor = before, 0, ""
        for last_type in ["progress", "end"]:
            for event in site.events(topic, f"from={start}&search=no-such-word&cursor={cursor}"):
                most, asked = max(most, own_mib(site.console)), time.monotonic()
                HTTP.open(f"{site.api}/quotas").read()
                slowest = max(slowest, time.monotonic() - asked)
                if event["type"] in (last_type, "end"):
                    break
            read, cursor = read + event["records"], event["cursor"]
        if read != records:
            sys.exit(f"the search has read {read} of {records} records")
        seconds = time.monotonic() - began
        print(f"==> {topic}, from the {start}: {records * RECORD_BYTES / 2**20:.0f} MiB in {seconds:.1f} s")
        report(f"{topic}: more memory", most - before, 16, "MiB")
        report(f"{topic}: the slowest other request", slowest * 1000, 200, "ms")


def live_round(site, options, is_watched):
    """Returns the producer's p99, the percent of a core that node and console took, and the last progress."""
    is_over, last = threading.Event(), {}

    def watch():
        for event in site.events("live", "from=live"):
            if event["type"] == "progress":
                last.update(event)
            if is_over.is_set():
                return

    watcher = threading.Thread(target=watch if is_watched else None)
    watcher.start()
    began, before = time.monotonic(), cpu_seconds(site.node) + cpu_seconds(site.console)
    output = site.produce("live", options.rate * options.seconds, f"--record-size 100 --throughput {options.rate}")
    cpu = (cpu_seconds(site.node) + cpu_seconds(site.console) - before) / (time.monotonic() - began)
    is_over.set()
    watcher.join()
    return float(re.search(r"([\d.]+) ms 99th", output)[1]), cpu * 100, last


def live(site, options):
    site.tool("kafka-topics --create --topic live --partitions 12")
    rounds = [[live_round(site, options, is_watched) for is_watched in (False, True)] for _ in range(options.rounds)]
    p99, cpu = ([statistics.median(pair[side][figure] for pair in rounds) for side in (0, 1)] for figure in (0, 1))
    last = rounds[-1][1][2]
    print(f"==> live at {options.rate} records/s: {last['records']} shown, {last['skipped']} skipped")
    report("live: more CPU of node and console", cpu[1] - cpu[0], 5, "% of a core")
    report(f"live: p99 from {p99[0]} to {p99[1]} ms", (p99[1] - p99[0]) / max(p99[0], 1) * 100, 10, "%")


def measure(site, options, folder):
    with open(f"{folder}/payloads", "w") as file:
        for number in range(1000):
            print(json.dumps({"id": number, "note": ""}).ljust(RECORD_BYTES), file=file)
    records = options.mib * 2**20 // RECORD_BYTES
    for codec in ["none", "zstd"]:
        topic = f"compression-{codec}"
        site.tool(f"kafka-topics --create --topic {topic} --partitions 12")
        properties = f"--command-property compression.type={codec} batch.size=900000 linger.ms=50"
        site.produce(topic, records, f"--payload-file {folder}/payloads --throughput -1 {properties}")
        search(site, topic, records)
        site.tool(f"kafka-topics --delete --topic {topic}")
    live(site, options)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--mib", type=int, default=10240, help="the size of each searched topic")
    parser.add_argument("--rate", type=int, default=300_000, help="records a second under the live view")
    parser.add_argument("--seconds", type=int, default=10, help="the length of one live round")
    parser.add_argument("--rounds", type=int, default=5, help="pairs of rounds, without and with the live view")
    parser.add_argument("--folder", help="where the node keeps its data")
    options, servers = parser.parse_args(), f"127.0.0.1:{free_port()}"
    with tempfile.TemporaryDirectory(dir=options.folder) as folder:
        settings = [
            f"listeners=PLAINTEXT://{servers},CONTROLLER://127.0.0.1:{free_port()}",
            "barnabas.metrics.listener=",
            "barnabas.console.listener=",
        ]
        node = ["server", "--data", f"{folder}/data", *(f"--override={setting}" for setting in settings)]
        console = ["console", "--bootstrap-server", servers, "--listen", "127.0.0.1:0", "--history-dir", ""]
        with running(node, servers) as (node, _), running(console, r"Console: (\S+)") as (console, url):
            measure(Site(servers, node, console, url[1]), options, folder)
    if misses:
        sys.exit(f"over the limit: {', '.join(misses)}")


main()
