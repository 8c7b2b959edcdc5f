"""Runs a barnabas command under callgrind, and counts the instructions of a piece of work."""

import contextlib
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

TIMEOUT_S = 300


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {TIMEOUT_S} s for {what}")
        time.sleep(0.1)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Counted:
    def __init__(self, pid: int, directory: Path) -> None:
        self.pid = pid
        self.directory = directory

    def count(self, name: str, work: Callable[[], object]) -> int:
        """The instructions of all threads while `work` runs. The profile is kept under `name`."""
        self.control("zero")
        work()
        self.control("dump")
        (dump,) = self.directory.glob(f"callgrind.{self.pid}.*")
        profile = dump.rename(self.directory / f"{name.replace(' ', '-')}.callgrind")
        totals = [line for line in profile.read_text().splitlines() if line.startswith("totals:")]
        return int(totals[0].split()[1])

    def control(self, command: str) -> None:
        # `callgrind_control` does the same more slowly, and timers add instructions meanwhile.
        subprocess.run(["vgdb", f"--pid={self.pid}", command], check=True, capture_output=True)


@contextlib.contextmanager
def counted(command: list[str], port: int, directory: Path, options: Sequence[str] = ()) -> Iterator[Counted]:
    """Starts the command with further `options` of callgrind, and waits until it listens on `port`."""
    callgrind = ["valgrind", "--quiet", "--tool=callgrind", "--fair-sched=yes", "--callgrind-out-file=callgrind.%p"]
    log = directory / f"{command[1]}.log"
    with log.open("w") as output:
        process = subprocess.Popen([*callgrind, *options, *command], cwd=directory, stdout=output, stderr=output)
    try:
        wait_until(f"port {port}", lambda: process.poll() is not None or is_listening(port))
        if process.poll() is not None:
            raise RuntimeError(f"{command[1]} has ended: {log.read_text()}")
        yield Counted(process.pid, directory)
    finally:
        process.kill()
        process.wait()
