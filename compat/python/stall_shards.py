"""Stops the shard threads of a node, as a hung data disk does, until standard input ends. Its other threads go on.

Usage: stall_shards.py PID. Prints one line when the threads are stopped. Needs the right to trace the process.
"""

import ctypes
import os
import sys
import time
from contextlib import suppress
from pathlib import Path

PTRACE_SEIZE = 0x4206
PTRACE_INTERRUPT = 0x4207


def shard_threads(process: str) -> set[int]:
    threads = set()
    for task in Path("/proc", process, "task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):
            if (task / "comm").read_text().startswith("shard-"):
                threads.add(int(task.name))
    return threads


def main() -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    stopped: set[int] = set()
    # The node may replace its threads until the scheduler, which is one of them, has stopped.
    while threads := shard_threads(sys.argv[1]) - stopped:
        for thread in sorted(threads):
            has_failed = any(libc.ptrace(request, thread, None, None) for request in (PTRACE_SEIZE, PTRACE_INTERRUPT))
            cause = os.strerror(ctypes.get_errno())
            if has_failed:
                time.sleep(0.05)
                if thread in shard_threads(sys.argv[1]):
                    sys.exit(f"cannot stop thread {thread}: {cause}")
            stopped.add(thread)
    if not stopped:
        sys.exit("the process has no shard thread")
    print("stalled", flush=True)
    # The kernel lets the threads go when their tracer ends.
    sys.stdin.read()


if __name__ == "__main__":
    main()
