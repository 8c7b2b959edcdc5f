#!/usr/bin/env python3
"""Records what a worker of Apache Kafka Connect answers and stores. `cargo xtask interop connect` runs it.

    capture.py --class-path JARS --server host:port --table crates/connect/runtime/testdata/rest.txt --into compat/connect

The worker is distributed and has exactly-once sources. It gets each request of the table, and its answers replace those
in the table. Then the records of its three topics and the bytes of its group go into the folder.
"""
import argparse, http.client, json, os, re, struct, tempfile, time
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, TopicPartition
from harness.process import Process, free_port, write_properties

HERE = os.path.dirname(os.path.abspath(__file__))
GROUP = 'connect-cluster'
TOPICS = {'config': 'connect-configs', 'offset': 'connect-offsets', 'status': 'connect-status'}


def start_worker(arguments, folder, port):
    properties = {
        'bootstrap.servers': arguments.server, 'group.id': GROUP, 'listeners': f'http://127.0.0.1:{port}',
        'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
        'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
        'exactly.once.source.support': 'enabled', 'offset.flush.interval.ms': 200, 'plugin.discovery': 'service_load',
        'offset.storage.partitions': 2, 'status.storage.partitions': 2,
    }
    for kind, topic in TOPICS.items():
        properties |= {f'{kind}.storage.topic': topic, f'{kind}.storage.replication.factor': 1}
    write_properties(Path(folder, 'worker.properties'), properties)
    with open(f'{folder}/in.txt', 'w') as file:
        file.write('one\ntwo\n')
    command = ['java', '-Xmx256m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', arguments.class_path,
               f'-Dlog4j2.configurationFile={HERE}/../java/log4j2.properties',
               'org.apache.kafka.connect.cli.ConnectDistributed', 'worker.properties']
    return Process(command, Path(arguments.log), cwd=folder)


def ask(port, request):
    """Sends `METHOD PATH [Header:value]... [BODY]`, again while the worker is in a rebalance."""
    method, path, headers, body = re.fullmatch(r'(\S+) (\S+)((?: [A-Z][\w-]+:\S*)*) ?(.*)', request).groups()
    headers = {'Content-Type': 'application/json'} | dict(header.split(':', 1) for header in headers.split())
    for _ in range(300):
        connection = http.client.HTTPConnection('127.0.0.1', port, timeout=100)
        connection.request(method, path, body.encode() or None, {k: v for k, v in headers.items() if v})
        response = connection.getresponse()
        text = response.read().decode()
        if response.status != 409 or 'already exists' in text:
            break
        time.sleep(0.1)
    location = response.getheader('Location')
    return response.status, f' Location:{location}' if location else '', text


def settled(port, request):
    """The answer, once it has stayed the same for three seconds."""
    answer, since = ask(port, request), time.time()
    while time.time() - since < 3:
        time.sleep(0.3)
        if (new := ask(port, request)) != answer:
            answer, since = new, time.time()
    return answer


def reduced(value):
    """Leaves out Kafka's documentation, stack traces, the loggers of its classes, and the definitions in the answer of a validation."""
    if isinstance(value, list):
        return [reduced(item) for item in value]
    if not isinstance(value, dict):
        return value
    if 'error_count' in value:
        values = [config['value'] for config in value['configs'] if config['value']]
        value['configs'] = {it['name']: it['errors'] or it['value'] for it in values}
    if 'root' in value:
        value = {'root': value['root']}
    if 'trace' in value:
        value['trace'] = '...'
    return {key: reduced(item) for key, item in value.items() if key != 'documentation'}


def answer_table(port, path, log):
    lines = []
    for line in open(path).read().splitlines():
        if not line.startswith('<'):
            lines.append(line)
        if line.startswith('>'):
            mark, request = line.split(' ', 1)
            status, location, text = (settled if mark == '>>' else ask)(port, request)
            print(line, status, text, sep='\n', file=log, flush=True)
            if text[:1] in ('{', '['):
                text = json.dumps(reduced(json.loads(text)), separators=(',', ':'), ensure_ascii=False)
            text = re.sub(r', available connectors are: [^"]*', '', text)
            answer = f'< {status}{location} {" ".join(text.splitlines())}'.rstrip()
            lines.append(answer.replace(f'127.0.0.1:{port}', 'WORKER'))
    open(path, 'w').write('\n'.join(lines) + '\n')


def records(server, topic):
    consumer = Consumer({'bootstrap.servers': server, 'group.id': 'capture', 'enable.partition.eof': True,
                         'enable.auto.commit': False, 'log_level': 4})
    partitions = set(consumer.list_topics(topic, 30).topics[topic].partitions)
    consumer.assign([TopicPartition(topic, partition, 0) for partition in partitions])
    found = []
    while partitions:
        record = consumer.poll(60)
        if record.error() and record.error().code() == KafkaError._PARTITION_EOF:
            partitions.discard(record.partition())
        else:
            found.append((record.partition(), record.offset(), record.key(), record.value()))
    consumer.close()
    return sorted(found)


class Reader:
    """Reads the classic encodings of Kafka's protocol."""

    def __init__(self, data):
        self.data = data

    def take(self, count):
        taken, self.data = self.data[:max(count, 0)], self.data[max(count, 0):]
        return taken

    def number(self, form):
        return struct.unpack('>' + form, self.take(struct.calcsize(form)))[0]

    def text(self):
        return self.take(self.number('h')).decode()

    def bytes(self):
        return self.take(self.number('i'))


def generations(server):
    """The members of each generation of the group, from version 3 of its records in __consumer_offsets."""
    for _, _, key, value in records(server, '__consumer_offsets'):
        if key == struct.pack('>hh', 2, len(GROUP)) + GROUP.encode() and value:
            reader = Reader(value)
            version, _ = reader.number('h'), reader.text()
            assert version == 3
            generation, protocol, _, _ = reader.number('i'), reader.text(), reader.text(), reader.number('q')
            for _ in range(reader.number('i')):
                member, *_ = reader.text(), reader.text(), reader.text(), reader.text(), reader.take(8)
                yield generation, protocol, member, reader.bytes().hex(), reader.bytes().hex()


def write_fixtures(server, folder):
    for kind, topic in TOPICS.items():
        with open(f'{folder}/{kind}-topic.tsv', 'w') as file:
            print('# partition, offset, key, value (null is a tombstone)', file=file)
            for partition, offset, key, value in records(server, topic):
                text = re.sub(r'\\n\\tat (?:[^"\\]|\\.)*', '', value.decode()) if value else 'null'
                print(partition, offset, key.decode(), text, sep='\t', file=file)
    with open(f'{folder}/group.tsv', 'w') as file:
        print('# generation, protocol, member id, metadata of JoinGroup, assignment of SyncGroup', file=file)
        for row in generations(server):
            print(*row, sep='\t', file=file)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ['--class-path', '--server', '--table', '--into', '--log']:
        parser.add_argument(name, required=True)
    arguments = parser.parse_args()
    port = free_port()
    with tempfile.TemporaryDirectory() as folder:
        worker = start_worker(arguments, folder, port)
        try:
            worker.wait_until_ready(lambda: ask(port, 'GET /health')[0] == 200)
            answer_table(port, arguments.table, open(arguments.log + '.answers', 'w'))
        finally:
            worker.terminate()
            worker.wait(120)
    write_fixtures(arguments.server, arguments.into)


main()
