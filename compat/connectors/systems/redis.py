"""Debian's Redis, and the client `redis` for it."""

import pathlib
from collections.abc import Mapping
from typing import Any

import redis

from harness import install
from harness.certificates import Certificates
from harness.process import Service, free_port


class Redis(Service):
    """It writes each command to its file before it answers. With certificates it also has a TLS port."""

    password = "redis-secret"

    def __init__(
        self, folder: pathlib.Path, certificates: Certificates | None = None, more: Mapping[str, object] | None = None
    ) -> None:
        self.program = install.debian("redis-server", "usr/bin/redis-server")
        super().__init__(folder)
        self.port, self.tls_port = free_port(), free_port()
        self.options: dict[str, object] = {"bind": "127.0.0.1", "port": self.port, "requirepass": self.password}
        # A killed process loses nothing that it has written, so it needs no fsync.
        self.options |= {"appendonly": "yes", "appendfsync": "no", "save": "", **(more or {})}
        if certificates:
            self.options |= {"tls-port": self.tls_port, "tls-ca-cert-file": certificates.authority}
            self.options |= {"tls-cert-file": certificates.server, "tls-key-file": certificates.server_key}
        self.uri = f"redis://:{self.password}@127.0.0.1:{self.port}"

    def command(self) -> list[object]:
        return [self.program, *(word for name, value in self.options.items() for word in [f"--{name}", value])]

    def is_ready(self) -> bool:
        return bool(self.client().ping())

    def client(self, database: int = 0) -> Any:
        """A client that never sends a command twice."""
        once = redis.retry.Retry(redis.backoff.NoBackoff(), 0)
        return redis.Redis("127.0.0.1", self.port, database, self.password, socket_timeout=60, retry=once, protocol=2)
