"""The sink for S3 and folders: formats as other programs read them, faults of a mock, and MinIO."""

import base64
import collections
import datetime
import decimal
import gzip
import json
import os
import pathlib
import signal
import threading
import urllib.parse

import botocore.auth
import botocore.awsrequest
import botocore.credentials
import pyarrow
import pytest

from harness.process import free_port, until
from harness.worker import BYTES, STRING, Worker
from systems.s3 import AVRO, FOLDER_SINK, JSON_LINES, PARQUET, Minio, folder_files, rows
from systems.s3_mock import MockS3, error

AIVEN = "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector"
QUICK = {"s3.retry.backoff.ms": 1, "retry.backoff.ms": 50}
NUMBERS = {"format.class": JSON_LINES, "flush.size": 2, "value.converter.schemas.enable": False}
NUMBERS |= {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "key.converter": STRING}
KEEPING_NULLS = {"value.converter": NUMBERS["value.converter"], "value.converter.replace.null.with.default": False}
TEXT = "é 中 😀 \"'\\\n\0" + "x" * (1 << 20)


def logical(kind, name, **parameters):
    return {"type": kind, "name": f"org.apache.kafka.connect.data.{name}", "version": 1, "parameters": parameters}


def numeric(precision, scale):
    return logical("bytes", "Decimal", scale=str(scale), **{"connect.decimal.precision": str(precision)})


POINT = {"type": "struct", "optional": True, "name": "Point", "fields": [{"field": "x", "type": "int32"}]}
PRICE = decimal.Decimal("-12345678901234567890123.45")
PRICE_BYTES = base64.b64encode((-1234567890123456789012345).to_bytes(11, signed=True)).decode()
MOMENT = datetime.datetime(1969, 12, 31, 23, 59, 59, 999000, datetime.UTC)
# Each field with its schema, its value in Connect's JSON, and its value in Python.
FIELDS = {
    "tiny": ({"type": "int8"}, -128, -128),
    "long": ({"type": "int64"}, -(2**63), -(2**63)),
    "single": ({"type": "float"}, -1.5, -1.5),
    "double": ({"type": "double"}, 1e-300, 1e-300),
    "flag": ({"type": "boolean"}, True, True),
    "text": ({"type": "string"}, TEXT, TEXT),
    "raw": ({"type": "bytes"}, "AP8=", b"\0\xff"),
    "price": (logical("bytes", "Decimal", scale="2"), PRICE_BYTES, PRICE),
    "hundreds": (numeric(5, -2), "/nlh", decimal.Decimal(-9999900)),
    "small": (numeric(3, 5), "A+c=", decimal.Decimal("0.00999")),
    "unit": ({"type": "string", "default": "kg"}, "g", "g"),
    "day": (logical("int32", "Date"), -1, datetime.date(1969, 12, 31)),
    "time": (logical("int32", "Time"), 86_399_999, datetime.time(23, 59, 59, 999000)),
    "moment": (logical("int64", "Timestamp"), -1, MOMENT),
    "lists": ({"type": "array", "items": {"type": "array", "items": POINT}}, *[[[], [None, {"x": 1}]]] * 2),
    "map": ({"type": "map", "keys": {"type": "string"}, "values": {"type": "int32"}}, *[{"a": 1, "b": 2}] * 2),
}
SCHEMA = {"type": "struct", "fields": [{"field": name, "optional": True, **it[0]} for name, it in FIELDS.items()]}
PAYLOADS = [{name: it[1] for name, it in FIELDS.items()}, dict.fromkeys(FIELDS)]


def produce_types(kafka, name):
    values = [json.dumps({"schema": SCHEMA, "payload": payload}) for payload in PAYLOADS]
    kafka.produce(name, zip(["k0", "k1"], values, strict=True), headers=[("h", b"text")], timestamp=1000)


def expected(file):
    if ".json" in file:
        return PAYLOADS
    full = {name: it[2] for name, it in FIELDS.items()}
    return [full | {"map": [("a", 1), ("b", 2)]} if file.endswith(".parquet") else full, PAYLOADS[1]]


def numbers(files):
    return [number for name, content in files.items() for number in rows(name, content)]


def produce_numbers(kafka, name, count, first=0):
    kafka.produce(name, [(None, str(number)) for number in range(first, first + count)])


def wait_for(count, files):
    return until(f"{count} files", lambda: found if len(found := files()) >= count else None)


@pytest.fixture
def mock():
    with MockS3() as server:
        yield server


@pytest.fixture(scope="module")
def minio(root, certificates):
    with Minio(root / "minio", certificates) as server:
        yield server


@pytest.mark.parametrize(
    ("format", "codec", "extension"),
    [
        (PARQUET, {}, ".snappy.parquet"),
        (AVRO, {"avro.codec": "deflate"}, ".avro"),
        (JSON_LINES, {"s3.compression.type": "gzip"}, ".json.gz"),
        pytest.param(PARQUET, {"parquet.codec": "zstd"}, ".zstd.parquet", marks=pytest.mark.full),
        pytest.param(PARQUET, {"parquet.codec": "gzip"}, ".gz.parquet", marks=pytest.mark.full),
        pytest.param(AVRO, {}, ".avro", marks=pytest.mark.full),
    ],
)
def test_every_type_is_read_back(kafka, worker, name, folder, format, codec, extension):
    produce_types(kafka, name)
    config = {"connector.class": FOLDER_SINK, "store.url": folder.as_uri(), "topics": name, "flush.size": 2}
    config |= dict.fromkeys(["format.class", "keys.format.class", "headers.format.class"], format)
    config |= KEEPING_NULLS
    worker.put(name, config | codec | {"store.kafka.keys": True, "store.kafka.headers": True, "key.converter": STRING})
    files, stem = wait_for(3, lambda: folder_files(folder)), f"topics/{name}/partition=0/{name}+0+0000000000"
    values, keys, headers = (rows(extension, files[stem + part + extension]) for part in ["", ".keys", ".headers"])
    assert values == expected(extension)
    if format == PARQUET:
        keys, headers = [row["key"] for row in keys], [row["headers"] for row in headers]
    assert (keys, headers) == (["k0", "k1"], [[{"key": "h", "value": "text"}]] * 2)


@pytest.mark.full
@pytest.mark.parametrize(("codec", "library"), [("snappy", "snappy"), ("zstandard", "zstd")])
def test_avro_blocks_that_fastavro_needs_other_libraries_for(kafka, worker, name, folder, codec, library):
    kafka.produce(name, [(None, "abc")])
    config = {"connector.class": FOLDER_SINK, "store.url": folder.as_uri(), "topics": name, "flush.size": 1}
    worker.put(name, config | {"format.class": AVRO, "avro.codec": codec, "value.converter": STRING})
    [content] = wait_for(1, lambda: folder_files(folder)).values()
    block, plain = content.split(content[-16:])[1], b"\x02\x06abc"
    assert (block[0], block[1]) == (2, 2 * len(block[2:]))
    if codec == "snappy":
        assert block[-4:] == gzip.compress(plain)[-8:-4][::-1]
    assert pyarrow.decompress(block[2 : -4 if codec == "snappy" else None], len(plain), library, asbytes=True) == plain


@pytest.mark.parametrize("format", ["parquet", pytest.param("avro", marks=pytest.mark.full)])
def test_aivens_class(kafka, worker, name, mock, format):
    produce_types(kafka, name)
    config = {"connector.class": AIVEN, "aws.s3.endpoint": mock.url, "aws.s3.bucket.name": "bucket", "topics": name}
    config |= {"aws.access.key.id": "id", "aws.secret.access.key": "mock-secret", "key.converter": STRING}
    config |= {"format.output.type": format, "format.output.fields": "key,value,offset,timestamp,headers"}
    config |= KEEPING_NULLS
    template = "{{topic}}/{{timestamp:unit=yyyy}}/{{partition:padding=true}}-{{start_offset}}"
    worker.put(name, config | {"file.name.template": template, "file.name.timestamp.source": "event"})

    def read():
        contents = (gzip.decompress(it) if format == "avro" else it for it in mock.files().values())
        return [row for content in contents for row in rows(f".{format}", content)]

    found = wait_for(2, read)
    assert f"{name}/1970/0000000000-0" in mock.files()
    assert [row["value"] for row in found] == expected(f".{format}")
    last = found[1]
    assert (last["key"], last["offset"], last["timestamp"], dict(last["headers"])) == ("k1", 1, 1000, {"h": "text"})


def test_every_request_may_fail_in_every_way(kafka, worker, name, mock):
    tries, faults = collections.Counter(), ["slow", "inside 200", "cut", "answer lost", "empty 200"]

    def answer(request):
        kind = (request.method, "uploadId" in request.query)
        tries[kind] += 1
        match faults[tries[kind] // 2 % len(faults)] if tries[kind] % 2 else None:
            case "slow":
                return error(503, "SlowDown")
            case "inside 200":
                return error(200, "InternalError")
            case "empty 200" if request.method == "POST":
                return 200, b"  "
            case "cut":
                return None
            case "answer lost":
                mock.serve(request)
                return None
        return mock.serve(request)

    mock.answer = answer
    produce_numbers(kafka, name, 20)
    worker.run_connector(name, mock.config | NUMBERS | QUICK | {"topics": name})
    assert numbers(wait_for(10, mock.files)) == list(range(20))
    assert not any(job.get("trace") for job in worker.jobs(name))
    assert "Signature=" not in worker.log()


def test_an_outage_and_a_server_with_few_rights_and_features(kafka, worker, name, mock):
    def answer(request):
        if len(mock.requests) < 12:
            return error(500, "InternalError")
        if "if-match" in request.headers:
            return error(501, "NotImplemented")
        found = mock.serve(request) if "x-amz-tagging" not in request.headers else (404, b"")
        return error(403, "AccessDenied") if found[0] == 404 else found

    mock.answer = answer
    produce_numbers(kafka, name, 4)
    more = {"s3.object.tagging": True, "s3.acl.canned": "bucket-owner-full-control"}
    worker.run_connector(name, mock.config | NUMBERS | QUICK | more | {"topics": name})
    assert numbers(wait_for(2, mock.files)) == list(range(4))
    assert {it.headers["x-amz-acl"] for it in mock.requests if "uploads" in it.query} == {more["s3.acl.canned"]}
    worker.warning(name, "no conditional writes")
    worker.warning(name, "without their tags")


def test_a_server_behind_a_proxy_that_matches_etags_only_without_quotes(kafka, worker, name, mock):
    """Ceph does so."""
    refused = []

    def answer(request):
        if etag := request.headers.get("if-match"):
            request.headers["if-match"] = f'"{etag}"'
        found = mock.serve(request)
        refused.extend([request] * (found[0] == 412))
        return found

    mock.answer = answer
    produce_numbers(kafka, name, 2)
    proxy = {"store.url": f"http://127.0.0.1:{free_port()}", "s3.proxy.url": mock.url.replace("//", "//ann:a%40b@")}
    worker.run_connector(name, mock.config | NUMBERS | proxy | {"topics": name})
    # Files that are finished together share one write of the marker, and the first write has no If-Match.
    for files in (1, 2):
        wait_for(files, mock.files)
        produce_numbers(kafka, name, 2, first=2 * files)
    assert numbers(wait_for(3, mock.files)) == list(range(6))
    assert len(refused) == 1
    assert mock.requests[0].headers["proxy-authorization"] == "Basic YW5uOmFAYg=="
    assert "a%40b" not in json.dumps(worker.ask("GET", f"/connectors/{name}")) + worker.log()


def test_an_older_file_of_the_same_size_does_not_stand_for_a_lost_upload(kafka, worker, name, mock):
    file, lost = f"topics/{name}/partition=0/{name}+0+0000000000.json", []
    mock.objects[file] = b"8\n9\n"

    def answer(request):
        if request.method == "POST" and "uploadId" in request.query and not lost:
            lost.append(mock.uploads.pop(request.query["uploadId"]))
        return mock.serve(request)

    mock.answer = answer
    produce_numbers(kafka, name, 2)
    worker.run_connector(name, mock.config | NUMBERS | {"topics": name})
    until("the new file", lambda: mock.objects[file] == b"0\n1\n")


def test_a_task_that_loses_the_marker_drops_its_files(kafka, worker, name, mock):
    def answer(request):
        if "if-none-match" in request.headers:
            rival = json.loads(request.body) | {"serial": 2, "next_offset": 1, "files": []}
            mock.objects[request.path.removeprefix("/bucket/")] = json.dumps(rival).encode()
        return mock.serve(request)

    mock.answer = answer
    produce_numbers(kafka, name, 5)
    worker.run_connector(name, mock.config | NUMBERS | {"topics": name})
    assert numbers(wait_for(2, mock.files)) == [1, 2, 3, 4]
    assert not mock.uploads


def test_a_refusal_says_what_to_do(kafka, worker, name, mock):
    mock.answer = lambda _: error(404, "NoSuchBucket")
    kafka.create(name)
    worker.put(name, mock.config | NUMBERS | {"topics": name})
    message = worker.failure(name)
    assert "Create the bucket" in message and "Signature=" not in message and "mock-secret" not in message


def test_offsets_that_a_user_resets_are_written_again(kafka, worker, name, mock):
    produce_numbers(kafka, name, 2)
    worker.run_connector(name, mock.config | NUMBERS | {"topics": name})
    [file] = wait_for(1, mock.files)
    until("the commit", lambda: worker.ask("GET", f"/connectors/{name}/offsets")["offsets"])
    worker.ask("PUT", f"/connectors/{name}/stop")
    until("the reset", lambda: worker.send("DELETE", f"/connectors/{name}/offsets")[0] == 200)
    del mock.objects[file]
    worker.ask("PUT", f"/connectors/{name}/resume")
    assert numbers(wait_for(1, mock.files)) == [0, 1]


@pytest.mark.full
def test_a_silent_server_holds_up_neither_a_retry_nor_a_stop(kafka, worker, name, mock):
    end = threading.Event()
    mock.answer = lambda _: end.wait(600) and None
    kafka.create(name)
    config = mock.config | NUMBERS | QUICK | {"topics": name}
    worker.run_connector(name, config | {"s3.request.timeout.ms": 100})
    until("retries", lambda: len(mock.requests) > 5)
    worker.run_connector(name, config | {"s3.request.timeout.ms": 500_000, "topics.dir": "later"})
    until("a request", lambda: "later" in mock.requests[-1].path)
    worker.ask("PUT", f"/connectors/{name}/stop")
    until("the stop", lambda: [job["state"] for job in worker.jobs(name)] == ["STOPPED"], 60)
    end.set()


class AwsWorker(Worker):
    """Every source of credentials is a mock, a file of the test, or switched off."""

    def __init__(self, folder, kafka, mock, variables):
        super().__init__(folder, kafka, folder.name)
        self.variables = {name: "" for name in os.environ if name.startswith("AWS_")} | super().environment()
        self.variables |= {"AWS_ENDPOINT_URL_STS": mock.url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": mock.url}
        self.variables |= {"HOME": str(folder)} | variables

    def environment(self):
        return self.variables


def signers(mock):
    logins = [it.headers["authorization"] for it in mock.requests if it.path.startswith("/bucket")]
    return {login.partition("Credential=")[2].partition("/")[0] for login in logins}


def assert_signed_as_botocore_does(mock, request, secret):
    names = request.headers["authorization"].split("SignedHeaders=")[1].split(",")[0].split(";")
    copy = botocore.awsrequest.AWSRequest(
        "POST", mock.url, {name: request.headers[name] for name in names}, request.body
    )
    copy.context["timestamp"] = request.headers["x-amz-date"]
    signer = botocore.auth.SigV4Auth(botocore.credentials.Credentials("", secret), "sts", "us-west-2")
    signature = signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy)
    assert request.headers["authorization"].endswith(f"Signature={signature}")


@pytest.mark.full
@pytest.mark.parametrize("source", ["variables", "file", "AssumeRole", "AssumeRoleWithWebIdentity", "pod", "instance"])
def test_sources_of_credentials(kafka, name, folder, mock, source):
    (folder / "token").write_text("own-token\n")
    (folder / "profiles").write_text(
        "[file]\naws_access_key_id = file\naws_secret_access_key = file-secret\n"
        "[profile AssumeRole]\nrole_arn = arn:aws:iam::1:role/a\nsource_profile = file\nexternal_id = a&b\n"
    )
    token, profile = str(folder / "token"), {"AWS_CONFIG_FILE": str(folder / "profiles"), "AWS_PROFILE": source}
    variables = {
        "variables": {"AWS_ACCESS_KEY_ID": source, "AWS_SECRET_ACCESS_KEY": "secret"},
        "AssumeRoleWithWebIdentity": {"AWS_ROLE_ARN": "arn", "AWS_WEB_IDENTITY_TOKEN_FILE": token},
        "pod": {
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{mock.url}/pod",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token,
        },
        "instance": {"AWS_EC2_METADATA_DISABLED": "false"},
    }.get(source, profile)
    produce_numbers(kafka, name, 2)
    with AwsWorker(folder, kafka, mock, variables) as worker:
        worker.run_connector(name, mock.place | NUMBERS | {"topics": name})
        wait_for(1, mock.files)
    assert signers(mock) == {source}
    first, form = mock.requests[0], dict(urllib.parse.parse_qsl(mock.requests[0].body.decode()))
    if source not in ["variables", "file"]:
        assert mock.requests[-1].headers["x-amz-security-token"] == "leased-token"
    if source == "AssumeRole":
        assert (form["RoleArn"], form["ExternalId"]) == ("arn:aws:iam::1:role/a", "a&b")
        assert_signed_as_botocore_does(mock, first, "file-secret")
    assert source != "AssumeRoleWithWebIdentity" or form["WebIdentityToken"] == "own-token"
    assert source != "pod" or first.headers["authorization"] == "own-token"
    assert source != "instance" or mock.requests[2].headers["x-aws-ec2-metadata-token"] == "instance"


@pytest.mark.full
def test_a_metadata_service_that_does_not_answer_in_time_is_asked_again(kafka, name, folder, mock):
    is_back = threading.Event()
    mock.answer = lambda request: is_back.wait(600) and mock.serve(request)
    produce_numbers(kafka, name, 2)
    with AwsWorker(folder, kafka, mock, {"AWS_EC2_METADATA_DISABLED": "false"}) as worker:
        worker.put(name, mock.place | NUMBERS | QUICK | {"topics": name})
        until("the status", lambda: any("in time" in str(job.get("retrying")) for job in worker.jobs(name)))
        is_back.set()
        wait_for(1, mock.files)
        until("the recovery", lambda: not any(job.get("retrying") for job in worker.jobs(name)))
        assert "has failed" not in worker.log()


@pytest.mark.full
def test_a_role_is_assumed_again_and_no_credentials_are_an_error(kafka, name, folder, mock):
    mock.lease_seconds = 60
    role = {"s3.credentials.provider.class": "io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider"}
    role |= {"s3.credentials.provider.sts.role.arn": "arn"}

    def is_renewed():
        produce_numbers(kafka, name, 2)
        return sum(it.path == "/" for it in mock.requests) > 1

    kafka.create(name)
    with AwsWorker(folder, kafka, mock, {}) as worker:
        worker.run_connector(name, mock.config | NUMBERS | role | {"topics": name})
        until("a second session", is_renewed)
        worker.put(f"{name}-none", mock.place | NUMBERS | {"topics": name})
        assert "finds no AWS credentials" in worker.failure(f"{name}-none")
    assert signers(mock) == {"AssumeRole"}
    assert_signed_as_botocore_does(mock, mock.requests[0], "mock-secret")


def trusting(certificates):
    return {"s3.ssl.truststore.type": "PEM", "s3.ssl.truststore.location": certificates.authority}


@pytest.mark.full
@pytest.mark.parametrize("encryption", ["none", "AES256", "aws:kms", "customer"])
def test_minio_takes_parts_tags_and_encryption(kafka, worker, name, minio, certificates, encryption):
    values, key = [os.urandom(1 << 20) for _ in range(11)], os.urandom(32)
    kafka.produce(name, [(None, value) for value in values])
    config = minio.bucket(name) | trusting(certificates) | {"topics": name, "flush.size": 11, "value.converter": BYTES}
    config |= {"format.class": "io.confluent.connect.s3.format.bytearray.ByteArrayFormat", "topics.dir": "a b%é?#"}
    config |= {"s3.part.size": 5 << 20, "s3.object.tagging": True, "s3.object.tagging.key.value.pairs": "team:a b"}
    config |= {
        "AES256": {"s3.ssea.name": "AES256"},
        "aws:kms": {"s3.ssea.name": "aws:kms", "s3.sse.kms.key.id": "own"},
        "customer": {"s3.ssea.name": "AES256", "s3.sse.customer.key": base64.b64encode(key).decode()},
    }.get(encryption, {})
    access = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": key} if encryption == "customer" else {}
    worker.run_connector(name, config)
    until("the commit", lambda: 11 in offsets(worker, name))
    file = f"a b%é?#/{name}/partition=0/{name}+0+0000000000.bin"
    assert minio.files(name, **access) == {file: b"".join(value + b"\n" for value in values)}
    head = minio.client.head_object(Bucket=name, Key=file, **access)
    assert head["ETag"].endswith('-3"')
    assert head.get("ServerSideEncryption", "customer" if "SSECustomerKeyMD5" in head else "none") == encryption
    tags = {tag["Key"]: tag["Value"] for tag in minio.client.get_object_tagging(Bucket=name, Key=file)["TagSet"]}
    assert tags == {"startOffset": "0", "endOffset": "10", "recordCount": "11", "team": "a b"}


def offsets(worker, name):
    assert not any(job.get("trace") for job in worker.jobs(name)), worker.jobs(name)
    return [it["offset"]["kafka_offset"] for it in worker.ask("GET", f"/connectors/{name}/offsets")["offsets"]]


@pytest.mark.full
def test_minio_refuses_a_wrong_secret_and_the_sink_an_unknown_certificate(kafka, worker, name, minio, certificates):
    kafka.create(name)
    config = minio.bucket(name) | NUMBERS | {"topics": name}
    worker.put(f"{name}-tls", config)
    worker.put(name, config | trusting(certificates) | {"aws.secret.access.key": "wrong-secret"})
    assert "TLS handshake" in worker.failure(f"{name}-tls")
    assert "Check the access key" in worker.failure(name)


@pytest.mark.full
def test_a_frozen_worker_does_not_double_its_open_file_in_minio(kafka, name, folder, minio, certificates):
    """The two workers are in different clusters, so nothing but the marker stands between their tasks."""
    config = minio.bucket(name) | trusting(certificates) | NUMBERS | {"topics": name, "flush.size": 3}
    minio.client.put_object(Bucket=name, Key="_probe")
    for condition in [{"IfMatch": '"other"'}, {"IfNoneMatch": "*"}]:
        with pytest.raises(minio.client.exceptions.ClientError, match="PreconditionFailed"):
            minio.client.put_object(Bucket=name, Key="_probe", **condition)
    produce_numbers(kafka, name, 5)
    with Worker(folder / "old", kafka, f"{name}-old") as old, Worker(folder / "new", kafka, f"{name}-new") as new:
        old.run_connector(name, config | {"consumer.override.group.id": f"{name}-own"})
        until("the first file", lambda: 3 in offsets(old, name))
        old.process.send_signal(signal.SIGSTOP)
        new.run_connector(name, config | {"flush.size": 1})
        wait_for(3, lambda: minio.files(name))
        old.process.send_signal(signal.SIGCONT)
        produce_numbers(kafka, name, 30, 5)
        until("both to finish", lambda: 35 in offsets(new, name) and offsets(old, name)[0] > 32)
    assert numbers(minio.files(name)) == list(range(35))


@pytest.mark.full
def test_open_files_do_not_stay_in_memory(kafka, name, folder):
    value = json.dumps({"schema": {"type": "string"}, "payload": "x" * 100_000})
    kafka.create(name, 20)
    for partition in range(20):
        kafka.produce(name, [(None, value)] * 250, partition=partition)
    config = {"connector.class": FOLDER_SINK, "store.url": (folder / "out").as_uri(), "format.class": PARQUET}
    with Worker(folder, kafka, name, {"consumer.max.poll.records": 20}) as worker:
        worker.run_connector(name, config | {"topics": name, "flush.size": 250})
        files = until("the files", lambda: found if len(found := folder_files(folder / "out")) == 20 else None, 600)
        status = pathlib.Path(f"/proc/{worker.process.pid}/status").read_text()
    assert all(len(rows(*file)) == 250 for file in files.items())
    peak_kib = int(status.split("VmHWM:")[1].split()[0])
    print(f"500 MB in open files took {peak_kib >> 10} MiB")
    assert peak_kib < 300 << 10


def test_the_connection_test_leaves_nothing_in_the_bucket(worker, name, mock):
    config = mock.config | NUMBERS | {"topics": name}
    assert not worker.connection_failure(config)
    assert ([request.method for request in mock.requests], mock.uploads, mock.objects) == (["POST", "DELETE"], {}, {})


@pytest.mark.full
def test_the_connection_test_checks_the_secret_and_the_bucket_at_minio(worker, name, minio, certificates):
    config = minio.bucket(name) | trusting(certificates) | NUMBERS | {"topics": name}
    assert not worker.connection_failure(config)
    assert "Check the access key" in worker.connection_failure(config | {"aws.secret.access.key": "wrong-secret"})
    assert "Create the bucket" in worker.connection_failure(config | {"s3.bucket.name": "missing"})
