"""Starts the image in both modes of Python's module, and runs a check with its address."""

import subprocess
import sys

# Only the test installs this package.
from testcontainers.community.kafka import KafkaContainer  # type: ignore[import-not-found]


def main(image: str, kraft_image: str, check: str) -> None:
    for container in (KafkaContainer(image), KafkaContainer(kraft_image).with_kraft()):
        with container as kafka:
            subprocess.run([check, kafka.get_bootstrap_server()], check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
