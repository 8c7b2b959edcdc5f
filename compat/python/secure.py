"""Runs the secure cases with the client that COMPAT_NAME names. The contract is in compat/README.md."""
import asyncio
import collections
import importlib
import logging
import os
import pathlib
import re
import ssl
import subprocess
import sys
import time

AUTHORITY = os.environ['COMPAT_AUTHORITY']
PARTITIONS = 3
SECONDS = 60

Case = collections.namedtuple('Case', 'name servers mechanism user secret topic group')


def token(case):
    return pathlib.Path(case.secret).read_text()


def read_all(case, poll):
    """Calls `poll`, which returns values, until the case's record has come from each partition."""
    deadline, found = time.monotonic() + SECONDS, 0
    while found < PARTITIONS:
        if time.monotonic() > deadline:
            raise TimeoutError(f'{found} of {PARTITIONS} records were read')
        found += poll().count(case.name.encode())


def librdkafka_settings(case):
    settings = {'bootstrap.servers': case.servers, 'ssl.ca.location': AUTHORITY}
    if case.mechanism == 'SSL':
        return settings | {'security.protocol': 'SSL', 'ssl.certificate.location': case.user, 'ssl.key.location': case.secret}
    settings |= {'security.protocol': 'SASL_SSL', 'sasl.mechanism': case.mechanism}
    if case.mechanism == 'OAUTHBEARER':
        return settings | {'oauth_cb': lambda _: (token(case), time.time() + 3600)}
    return settings | {'sasl.username': case.user, 'sasl.password': case.secret}


def confluent(case):
    from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
    errors, outcomes = [], []
    producer = Producer(librdkafka_settings(case) | {'error_cb': errors.append, 'message.timeout.ms': SECONDS * 1000})
    for partition in range(PARTITIONS):
        producer.produce(case.topic, case.name, partition=partition, on_delivery=lambda error, _: outcomes.append(error))
    while len(outcomes) < PARTITIONS:
        producer.poll(0.05)
        # librdkafka reports a refused login, and then tries again without end.
        for error in errors:
            if error.code() == KafkaError._AUTHENTICATION:
                producer.purge()
                raise KafkaException(error)
    for error in filter(None, outcomes):
        raise KafkaException(error)
    consumer = Consumer(librdkafka_settings(case) | {'group.id': case.group, 'auto.offset.reset': 'earliest', 'fetch.wait.max.ms': 50})

    def poll():
        message = consumer.poll(0.05)
        if message and message.error():
            raise KafkaException(message.error())
        return [message.value()] if message is not None else []
    try:
        consumer.subscribe([case.topic])
        read_all(case, poll)
    finally:
        consumer.close()


def kcat(case):
    if case.mechanism == 'OAUTHBEARER':
        raise NotImplementedError('kcat cannot be given a token')
    settings = [word for key, value in librdkafka_settings(case).items() for word in ('-X', f'{key}={value}')]

    def run(*arguments, **more):
        done = subprocess.run(['kcat', '-b', case.servers, *settings, *arguments], capture_output=True, text=True, timeout=SECONDS, **more)
        if done.returncode != 0:
            raise RuntimeError(done.stderr)
        return done.stdout
    for partition in range(PARTITIONS):
        run('-P', '-t', case.topic, '-p', str(partition), input=case.name)
    values = run('-X', 'auto.offset.reset=earliest', '-X', 'fetch.wait.max.ms=50', '-e', '-G', case.group, case.topic).split()
    if values.count(case.name) != PARTITIONS:
        raise RuntimeError(f'read {values}')


def python_settings(case, provider):
    """The arguments that kafka-python and aiokafka share."""
    context = ssl.create_default_context(cafile=AUTHORITY)
    settings = {'bootstrap_servers': case.servers.split(','), 'ssl_context': context}
    if case.mechanism == 'SSL':
        context.load_cert_chain(case.user, case.secret)
        return settings | {'security_protocol': 'SSL'}
    settings |= {'security_protocol': 'SASL_SSL', 'sasl_mechanism': case.mechanism}
    if case.mechanism == 'OAUTHBEARER':
        return settings | {'sasl_oauth_token_provider': provider}
    return settings | {'sasl_plain_username': case.user, 'sasl_plain_password': case.secret}


def kafka_python(case):
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Provider(AbstractTokenProvider):
        def token(self):
            return token(case)
    producer = KafkaProducer(**python_settings(case, Provider()))
    try:
        for partition in range(PARTITIONS):
            producer.send(case.topic, case.name.encode(), partition=partition).get(SECONDS)
    finally:
        producer.close(timeout=1)
    consumer = KafkaConsumer(case.topic, group_id=case.group, auto_offset_reset='earliest', fetch_max_wait_ms=50, **python_settings(case, Provider()))
    try:
        read_all(case, lambda: [record.value for records in consumer.poll(1000).values() for record in records])
    finally:
        consumer.close()


async def aiokafka(case):
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
    from aiokafka.abc import AbstractTokenProvider

    class Provider(AbstractTokenProvider):
        async def token(self):
            return token(case)
    producer = AIOKafkaProducer(**python_settings(case, Provider()))
    consumer = AIOKafkaConsumer(case.topic, group_id=case.group, auto_offset_reset='earliest', fetch_max_wait_ms=50, **python_settings(case, Provider()))
    try:
        await producer.start()
        for partition in range(PARTITIONS):
            await producer.send_and_wait(case.topic, case.name.encode(), partition=partition)
        await consumer.start()
        found = 0
        while found < PARTITIONS:
            found += (await consumer.getone()).value == case.name.encode()
    finally:
        await producer.stop()
        await consumer.stop()


def report(case, outcome, detail=''):
    """Prints the outcome and ends the case's process."""
    print(case.name, outcome, ' '.join(detail.split()), sep='\t', flush=True)
    os._exit(0)


def run(client, case):
    # kafka-python and aiokafka only log a refused login. Their callers get a timeout or a connection error later.
    class Refusals(logging.Handler):
        def emit(self, record):
            if re.search('SaslAuthenticationFailed|Connection lost.*socket disconnected', record.getMessage()):
                report(case, 'fail', record.getMessage())
    logging.basicConfig(handlers=[Refusals(), logging.StreamHandler()])
    try:
        client(case)
        report(case, 'ok')
    except NotImplementedError as reason:
        report(case, 'n/a', str(reason))
    except Exception as error:
        report(case, 'fail', f'{type(error).__name__}: {error}')


def main():
    module, client = {
        'aiokafka': ('aiokafka', lambda case: asyncio.run(asyncio.wait_for(aiokafka(case), SECONDS))),
        'confluent': ('confluent_kafka', confluent),
        'kafka-python': ('kafka', kafka_python),
        'kcat': ('subprocess', kcat),
    }[os.environ['COMPAT_NAME']]
    importlib.import_module(module)
    # Each case has its own process, so that a client that keeps trying ends with its case.
    for text in sys.argv[1:]:
        if os.fork() == 0:
            run(client, Case(*text.split('\t')))
        os.wait()


main()
