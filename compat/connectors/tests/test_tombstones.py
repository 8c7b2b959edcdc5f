"""A file sink passes the tombstone after a delete event, and its advice for any other tombstone works."""

import json

from harness.process import until
from harness.worker import JSON

DELETE = json.dumps({"op": "d", "before": {"email": "secret"}, "after": None})
TRUNCATE = json.dumps({"op": "t", "before": None, "after": None})


def sink(name, folder):
    return {
        "connector.class": "barnabas.connect.FolderSinkConnector",
        "store.url": f"file://{folder}",
        "topics": name,
        "format.class": "io.confluent.connect.s3.format.json.JsonFormat",
        "flush.size": 1,
        "key.converter": JSON,
        "key.converter.schemas.enable": False,
        "value.converter": JSON,
        "value.converter.schemas.enable": False,
    }


def lines(folder):
    return [line for file in sorted(folder.rglob("*.json")) for line in file.read_text().splitlines()]


def test_a_restart_does_not_separate_a_delete_event_from_its_tombstone(kafka, worker, name, folder):
    mask = {
        "transforms": "mask",
        "transforms.mask.type": "org.apache.kafka.connect.transforms.MaskField$Value",
        "transforms.mask.fields": "after.email",
    }
    kafka.produce(name, [('{"id":1}', DELETE)])
    worker.put(name, sink(name, folder) | mask)
    until("the delete event", lambda: lines(folder))
    worker.stop_connector(name)
    kafka.produce(name, [('{"id":1}', None), (None, TRUNCATE)])
    worker.resume(name)
    until("the truncate event", lambda: len(lines(folder)) == 2)
    assert [json.loads(line)["op"] for line in lines(folder)] == ["d", "t"]
    assert "secret" not in lines(folder)[0] and not worker.complaints(name)


def test_the_sink_goes_on_from_another_tombstone_as_its_error_says(kafka, worker, name, folder):
    kafka.produce(name, [('{"id":1}', '"row"'), ('{"id":1}', None), (None, '"keyless"')])
    worker.put(name, sink(name, folder))
    failure = worker.failure(name)
    assert f"offset 1 of {name}-0" in failure and "values=write and store.kafka.keys=true" in failure
    assert lines(folder) == ['"row"']
    worker.put(name, sink(name, folder) | {"behavior.on.null.values": "write", "store.kafka.keys": True})
    until("the last record", lambda: lines(folder) == ['"row"', '"keyless"'])
    assert len(list(folder.rglob("tombstone/*.keys.avro"))) == 1


def test_a_tombstone_whose_delete_event_is_compacted_away_stops_the_sink(kafka, worker, name, folder):
    kafka.produce(name, [('{"id":2}', DELETE), ('{"id":1}', None), ('{"id":2}', None)])
    worker.put(name, sink(name, folder))
    assert f"offset 1 of {name}-0" in worker.failure(name)
