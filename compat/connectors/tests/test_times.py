"""A sink keeps the form of times with which it has begun."""

import pytest

from harness.process import until
from systems.sql import with_schema

RECORD = with_schema({"at": {"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"}}, {"at": 1001})


@pytest.mark.parametrize("is_new", [True, False])
def test_only_a_sink_that_has_begun_without_offsets_writes_milliseconds(is_new, folder, kafka, worker, name):
    file = folder / "times.txt"
    config = {"connector.class": "FileStreamSink", "topics": name, "file": str(file)}
    kafka.create(name, 1)
    worker.run_connector(name, config | {"value.converter": "JsonConverter"})
    if not is_new:
        worker.stop_connector(name)
        offset = {"partition": {"kafka_topic": name, "kafka_partition": 0}, "offset": {"kafka_offset": 0}}
        worker.ask("PATCH", f"/connectors/{name}/offsets", {"offsets": [offset]})
    for count in [1, 2]:
        worker.resume(name)
        kafka.produce(name, [(None, RECORD)])
        until("the line", lambda count=count: file.exists() and len(file.read_text().splitlines()) == count)
        worker.stop_connector(name)
    assert [".001" in line for line in file.read_text().splitlines()] == [is_new] * 2
