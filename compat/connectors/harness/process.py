"""A server process that can be killed and started again, and that ends with the program that started it."""

import concurrent.futures
import contextlib
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Self, TypeVar

T = TypeVar("T")

ROOT = pathlib.Path(__file__).resolve().parents[3]
# Linux sends the parent-death signal when the starting thread ends, so one thread that never ends starts all processes.
_STARTER = concurrent.futures.ThreadPoolExecutor(1)
_RESERVATIONS: list[socket.socket] = []


def until(what: str, look: Callable[[], T | None], seconds: float = 120) -> T:
    """Calls `look` until its result is true, and returns that result."""
    deadline, backoff = time.monotonic() + seconds, 0.02
    while not (found := look()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(backoff)
        backoff = min(backoff * 1.3, 0.5)
    return found


def free_port() -> int:
    """A port that neither an outgoing connection nor another run takes, also while its server is down."""
    while True:
        port, reservation = random.SystemRandom().randrange(12000, 32000), socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0barnabas-port-{port}")
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            reservation.close()
            continue
        _RESERVATIONS.append(reservation)
        return port


@contextlib.contextmanager
def scratch() -> Iterator[pathlib.Path]:
    """A folder that servers of other users can enter. It stays after an exception, for its logs."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="barnabas-connectors-"))
    folder.chmod(0o755)
    yield folder
    shutil.rmtree(folder)


def _family(pid: int) -> list[int]:
    """The process and all its descendants."""
    found = [pid]
    for task in pathlib.Path(f"/proc/{pid}/task").glob("*"):
        with contextlib.suppress(OSError):
            found += [member for child in (task / "children").read_text().split() for member in _family(int(child))]
    return found


class Service:
    """A subclass gives the command and `is_ready`. `with` starts the server and kills it at the end."""

    def __init__(self, folder: pathlib.Path, user: str | None = None) -> None:
        """`user` runs the server if this program is root."""
        folder.mkdir(parents=True, exist_ok=True)
        self.folder, self.user = folder, user if os.geteuid() == 0 else None
        if self.user:
            shutil.chown(folder, self.user)
        self.process: subprocess.Popen[bytes] | None = None

    def command(self) -> Sequence[object]:
        raise NotImplementedError

    def environment(self) -> Mapping[str, str]:
        return {}

    def is_ready(self) -> bool:
        """May raise any exception while the server starts."""
        raise NotImplementedError

    def as_user(self, command: Sequence[object]) -> list[str]:
        user = [f"--reuid={self.user}", f"--regid={self.user}", "--clear-groups"] if self.user else []
        return ["setpriv", *user, "--pdeathsig=KILL", *map(str, command)]

    def run(self, command: Sequence[object]) -> None:
        """Runs a program that prepares the folder."""
        done = subprocess.run(self.as_user(command), cwd=self.folder, capture_output=True, check=False)
        if done.returncode:
            raise RuntimeError(f"{command} has failed:\n{(done.stdout + done.stderr).decode(errors='replace')}")

    def launch(self) -> None:
        """Starts the process, and does not wait for it."""
        with (self.folder / "output.log").open("ab") as log:
            self.process = _STARTER.submit(
                lambda: subprocess.Popen(
                    self.as_user(self.command()),
                    cwd=self.folder,
                    env={**os.environ, **self.environment()},
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                )
            ).result()

    def wait(self) -> None:
        def ready() -> bool:
            if self.process is None or self.process.poll() is not None:
                raise RuntimeError(f"the server in {self.folder} has ended:\n{self.log()[-3000:]}")
            with contextlib.suppress(Exception):
                return self.is_ready()
            return False

        until(f"the server in {self.folder}", ready, 600)

    def start(self) -> None:
        self.launch()
        self.wait()

    def kill(self) -> None:
        """Sends SIGKILL to the process and its descendants."""
        if self.process is None:
            return
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGSTOP)
            for pid in reversed(_family(self.process.pid)):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        self.process.wait()
        self.process = None

    def stop(self) -> None:
        """Sends SIGTERM, and waits for the end."""
        if self.process is not None:
            self.process.terminate()
            self.process.wait(120)
            self.process = None

    def log(self) -> str:
        return (self.folder / "output.log").read_text(errors="replace")

    def cpu_seconds(self) -> float:
        assert self.process is not None
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
