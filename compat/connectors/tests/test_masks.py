"""Validation tries a sink's masks on the latest records of its topics, and a task stops at a renamed field."""

import json

from harness.process import until
from harness.worker import STRING, Worker


def record(**row: str) -> str:
    fields = [{"type": "string", "field": name} for name in row]
    return json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": row})


def test_a_name_must_match_in_one_of_the_topics(kafka, worker, name, folder):
    orders, customers, empty = (f"{name}-{part}" for part in ["orders", "customers", "empty"])
    for topic in orders, customers, empty:
        kafka.create(topic, partitions=2)
    kafka.produce(orders, [("1", record(item="tea"))])
    kafka.produce(customers, [("1", record(city="Oslo", email="ada@example.test"))])

    def config(field: str, *topics: str) -> dict[str, object]:
        return {
            "connector.class": "FileStreamSink",
            "file": folder / "out",
            "topics": ",".join(topics),
            "key.converter": STRING,
            "value.converter": "JsonConverter",
            "transforms": "mask",
            "transforms.mask.type": "org.apache.kafka.connect.transforms.MaskField$Value",
            "transforms.mask.fields": field,
        }

    unmatched = config("phone", orders, customers)
    assert "phone in no schema" in worker.problems(unmatched)["transforms"][0]
    assert not worker.problems(unmatched | {"barnabas.accept.losses": "unmatched-mask"})
    # A topic without records may get the field.
    assert not worker.problems(config("phone", orders, empty))
    assert "the record has email" in worker.problems(config("emial", customers, empty))["transforms"][0]

    worker.run_connector(name, config("email", orders, customers))
    until("both records", lambda: (folder / "out").exists() and (folder / "out").read_text().count("Struct") == 2)
    assert "ada@" not in (folder / "out").read_text()
    until("no warning", lambda: not worker.complaints(name))


def test_a_field_that_is_renamed_while_the_worker_is_down_stays_hidden(kafka, name, folder):
    file = folder / "out"
    config = {
        "connector.class": "FileStreamSink",
        "file": file,
        "topics": name,
        "key.converter": STRING,
        "errors.tolerance": "all",
        "transforms": "hide",
        "transforms.hide.type": "org.apache.kafka.connect.transforms.ReplaceField$Value",
        "transforms.hide.exclude": "email",
    }
    kafka.produce(name, [("1", record(email="secret", city="Oslo"))])
    with Worker(folder / "worker", kafka, name) as worker:
        worker.put(name, config)
        until("the first record", lambda: file.exists() and "Oslo" in file.read_text())
        worker.stop()
        kafka.produce(name, [("2", record(contact="secret", city="Rome"))] * 11)
        worker.start()
        assert "contact in place of email, which transforms.hide.exclude hides" in worker.failure(name)
        worker.put(name, config | {"transforms.hide.exclude": "email,contact"})
        kafka.produce(name, [("3", record(city="Bern")), ("4", record(city="Riga", street="A"))])
        until("the records after a drop", lambda: "Riga" in file.read_text())
        assert "secret" not in file.read_text() and file.read_text().count("Rome") == 11
        until("no warning", lambda: not worker.complaints(name))
