"""Runs connectors while workers, brokers and the other systems are killed, and checks that nothing is lost.

python chaos.py --minutes 1 postgres      runs the scenarios whose names begin with `postgres`
"""

import argparse
import collections
import contextlib
import importlib
import pkgutil
import random
import sys
import threading
import time
import traceback
from collections.abc import Sequence

import scenarios
from harness.kafka import Kafka
from harness.process import Service, scratch, until
from harness.scenario import Scenario, World
from harness.worker import Worker

NUMBERS_PER_WRITE = 10


class Writer(threading.Thread):
    """Feeds one scenario, and remembers which numbers were acknowledged."""

    def __init__(self, scenario: Scenario, rate: int, end: float) -> None:
        super().__init__(daemon=True)
        self.scenario, self.interval, self.end = scenario, NUMBERS_PER_WRITE / rate, end
        self.acknowledged, self.written = set(range(-scenario.preloaded, 0)), 0
        self.last_error = ""

    def run(self) -> None:
        while time.monotonic() < self.end:
            numbers = range(self.written, self.written + NUMBERS_PER_WRITE)
            self.written = numbers.stop
            try:
                self.scenario.write(numbers)
                self.acknowledged.update(numbers)
            except Exception:  # noqa: BLE001 - each client has its own errors for a server that is down
                self.last_error = traceback.format_exc()
                time.sleep(0.5)
            time.sleep(self.interval)

    def verdict(self, deadline: float) -> tuple[str, list[str]]:
        """Waits for the acknowledged numbers. Returns a summary and the faults."""
        while (
            lost := self.acknowledged - set(arrived := list(self.scenario.arrived()))
        ) and time.monotonic() < deadline:
            time.sleep(2)
        distinct = list(dict.fromkeys(arrived))
        streamed, repeats = [number for number in distinct if number >= 0], len(arrived) - len(distinct)
        checks = [
            (bool(lost), f"{len(lost)} are lost: {sorted(lost)[:20]}"),
            (self.scenario.once and repeats > 0, f"{repeats} are doubled"),
            (self.scenario.ordered and streamed != sorted(streamed), "the order has changed"),
            (any(number >= self.written for number in streamed), "numbers have arrived that were never written"),
            (
                len(self.acknowledged) - self.scenario.preloaded < self.written / 4,
                f"most writes failed:\n{self.last_error}",
            ),
        ]
        promise = "once" if self.scenario.once else "at least once"
        summary = f"{promise:14}{len(self.acknowledged):8} acknowledged{len(lost):6} lost{repeats:7} repeated"
        return summary, [fault for failed, fault in checks if failed]


class Killer(threading.Thread):
    """Kills one of its services at a time, and starts it again."""

    def __init__(self, what: str, services: Sequence[Service], seed: int, interval: float, end: float) -> None:
        super().__init__(name=what, daemon=True)
        self.services, self.interval, self.end = services, interval, end
        self.random, self.kills, self.finished = random.Random(f"{seed} {what}"), 0, False

    def run(self) -> None:
        while (interval := self.interval * self.random.uniform(0.3, 1.7)) < self.end - time.monotonic():
            time.sleep(interval)
            victim = self.random.choice(self.services)
            assert victim.process and victim.process.poll() is None, f"{victim.folder} has ended by itself"
            victim.kill()
            self.kills += 1
            time.sleep(self.random.uniform(0, 3))
            victim.start()
        self.finished = True


def chosen(prefixes: Sequence[str]) -> list[Scenario]:
    modules = [importlib.import_module(f"scenarios.{it.name}") for it in pkgutil.iter_modules(scenarios.__path__)]
    known: list[Scenario] = [scenario for module in modules for scenario in getattr(module, "SCENARIOS", [])]
    found = [scenario for scenario in known if scenario.name.startswith(tuple(prefixes) or "")]
    if not found:
        sys.exit(f"no such scenario; there are: {' '.join(scenario.name for scenario in known)}")
    return found


def start_connectors(world: World, stack: contextlib.ExitStack, all: list[Scenario]) -> dict[bool, list[Worker]]:
    """Starts two workers with transactions and two without, as far as they are needed, and the connectors on them."""
    groups: dict[bool, list[Worker]] = collections.defaultdict(list)
    for scenario in all:
        workers, group = groups[scenario.transactional], "transactional" if scenario.transactional else "plain"
        more = {"exactly.once.source.support": "enabled" if scenario.transactional else "disabled"}
        while len(workers) < 2:
            worker = Worker(world.folder / f"{group}-{len(workers)}", world.kafka, group, more)
            workers.append(stack.enter_context(worker))
        workers[0].run_connector(scenario.name, scenario.prepare(world))
        until(f"{scenario.name} to listen", scenario.is_listening)
        print(f"{scenario.name} runs", flush=True)
    return groups


def run(arguments: argparse.Namespace, world: World, stack: contextlib.ExitStack) -> bool:
    groups = start_connectors(world, stack, all_scenarios := chosen(arguments.scenarios))
    end = time.monotonic() + 60 * arguments.minutes
    victims: dict[str, tuple[Sequence[Service], float]] = {"brokers": (world.kafka.nodes, 20)}
    victims |= {f"{'transactional' if it else 'plain'} workers": (workers, 20) for it, workers in groups.items()}
    victims |= {name: ([system], min(45, 15 * arguments.minutes)) for name, system in world.systems.items()}
    killers = [Killer(name, services, arguments.seed, interval, end) for name, (services, interval) in victims.items()]
    writers = [Writer(scenario, arguments.rate, end) for scenario in all_scenarios]
    for thread in [*killers, *writers]:
        thread.start()
    while (left := end - time.monotonic()) > 0:
        print(f"{left:.0f} s left, {sum(killer.kills for killer in killers)} kills", flush=True)
        time.sleep(min(left, 60))
    for thread in [*killers, *writers]:
        thread.join()
    print("kills:", ", ".join(f"{killer.name} {killer.kills}" for killer in killers))
    assert world.producer.flush(120) == 0, "the brokers do not take the records of the sinks"
    passed, deadline = all(killer.finished for killer in killers), time.monotonic() + 180
    for writer in writers:
        try:
            summary, faults = writer.verdict(deadline)
        except Exception:  # noqa: BLE001 - the other scenarios still get their verdicts
            summary, faults = "", [traceback.format_exc()]
        print(f"{writer.scenario.name:24}{summary}", flush=True)
        if faults:
            passed = False
            print(
                "  FAILED:", *faults, groups[writer.scenario.transactional][0].jobs(writer.scenario.name), sep="\n    "
            )
    return passed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", help="beginnings of names; the default is all")
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--rate", type=int, default=50, help="records a second in each scenario")
    parser.add_argument("--seed", type=int, default=1, help="chooses the times and the victims of the kills")
    arguments = parser.parse_args()
    with scratch() as folder, contextlib.ExitStack() as stack:
        world = World(folder, stack.enter_context(Kafka(folder, nodes=3)), stack)
        if not run(arguments, world, stack):
            sys.exit(f"chaos: FAILED; the logs are in {folder}")
    print("chaos: passed")


if __name__ == "__main__":
    main()
