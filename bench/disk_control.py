"""Reads and writes the disk at a steady pace: the control for a broker's background work.

It only takes CPU time that no other process wants, so the delays beside it are those of the disk and the kernel.
It prints the bytes per second that it has read from the disk and written to it.
"""

import argparse
import itertools
import os
import random
import resource
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

BLOCK = 1 << 20


def evict(files: list[Path]) -> None:
    for path in files:
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def reads(files: list[Path]) -> Iterator[None]:
    """Reads a block into the page cache in each step, as a broker does for `sendfile`."""
    with open(os.devnull, "wb") as sink:
        for path in itertools.cycle(files):
            evict([path])
            with path.open("rb") as file:
                while os.sendfile(sink.fileno(), file.fileno(), None, BLOCK):
                    yield


def writes(folder: Path) -> Iterator[None]:
    """Writes a block in each step and starts its writeback, as a broker does for a replica that it copies."""
    block = random.randbytes(BLOCK)
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        while True:
            file.write(block)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            yield


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="its files are read, and it gets a temporary one")
    parser.add_argument("seconds", type=float)
    parser.add_argument("--read", type=float, default=0, help="bytes per second")
    parser.add_argument("--write", type=float, default=0, help="bytes per second")
    parser.add_argument("--evict", action="store_true", help="remove the files from the page cache twice a second")
    options = parser.parse_args()
    files = [path for path in options.folder.rglob("*") if path.is_file() and path.stat().st_size >= BLOCK]
    if not files:
        parser.error(f"{options.folder} has no file of at least 1 MiB")
    # Otherwise the lowest priority would apply to the disk too.
    subprocess.run(["ionice", "--class", "best-effort", "--pid", str(os.getpid())], check=True)
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    steps_per_second = {
        reads(files): options.read / BLOCK,
        writes(options.folder): options.write / BLOCK,
        map(evict, itertools.repeat(files)): 2 if options.evict else 0,
    }
    due = {work: 1 / rate if rate > 0 else options.seconds for work, rate in steps_per_second.items()}
    if options.evict:
        evict(files)
    began = time.monotonic()
    while (now := time.monotonic() - began) < options.seconds:
        work = min(due, key=due.__getitem__)
        if due[work] > now:
            time.sleep(min(due[work], options.seconds) - now)
        else:
            next(work)
            due[work] += 1 / steps_per_second[work]
    usage = resource.getrusage(resource.RUSAGE_SELF)
    print(512 * usage.ru_inblock / now, 512 * usage.ru_oublock / now)


if __name__ == "__main__":
    main()
