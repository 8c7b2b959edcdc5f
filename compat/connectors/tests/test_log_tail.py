"""The log file source after an operator has altered its offsets."""

import time

import pytest

from harness.worker import STRING


@pytest.mark.full
@pytest.mark.parametrize("offset", [None, {"position": 0}])
def test_a_file_whose_offset_was_removed_is_no_gap(kafka, worker, name, folder, offset):
    log = folder / "app.log"
    log.write_text("old\n")
    config = {"connector.class": "LogTailSource", "paths": log, "topic": name, "scan.interval.ms": 1}
    worker.put(name, config | {"value.converter": STRING})
    kafka.records(name, 1)
    worker.stop_connector(name)
    partition = {"folder": str(folder), "inode": str(log.stat().st_ino)}
    worker.ask("PATCH", f"/connectors/{name}/offsets", {"offsets": [{"partition": partition, "offset": offset}]})
    (folder / "next").write_text("new\n")
    (folder / "next").replace(log)
    worker.resume(name)
    assert kafka.records(name, 2)[1].value() == b"new"
    time.sleep(2)
    assert not worker.complaints(name)
