// Runs kafka-node. The contract is in ../README.md.
const { once, on } = require('node:events');
const { text } = require('node:stream/consumers');
const { promisify } = require('node:util');
const kafka = require('kafka-node');

const settings = { kafkaHost: process.env.ADDRESS };
if (process.env.MECHANISM) {
  settings.sasl = { mechanism: 'plain', username: 'admin', password: 'secret' };
}

const call = (object, method, ...more) => promisify(object[method]).apply(object, more);

async function connect(Kind) {
  const client = new Kind(new kafka.KafkaClient(settings));
  await once(client, 'ready');
  return client;
}

const commands = {
  async produce(topic, codec) {
    const lines = (await text(process.stdin)).split('\n').slice(0, -1);
    const messages = lines.map((line, index) => {
      const message = new kafka.KeyedMessage(...line.split('\t').map((field) => (field === '-' ? null : field)));
      message.timestamp = 1700000000000 + index;
      return message;
    });
    await call(await connect(kafka.Producer), 'send', [{ topic, messages, attributes: codec === 'gzip' ? 1 : 0 }]);
  },

  async consume(topic, groupId, count) {
    const consumer = new kafka.ConsumerGroup({ ...settings, groupId, fromOffset: 'earliest', autoCommit: false }, topic);
    for await (const [{ offset, timestamp, key, value }] of on(consumer, 'message')) {
      console.log([offset, Number(timestamp ?? -1), key ?? '-', value ?? '-'].join('\t'));
      if (--count === 0) {
        await call(consumer, 'sendOffsetCommitRequest', [{ topic, partition: 0, offset: offset + 1, metadata: '' }]);
        return call(consumer, 'close', false);
      }
    }
  },

  async create(topic) {
    await call(await connect(kafka.Admin), 'createTopics', [{ topic, partitions: 1, replicationFactor: 1 }]);
  },

  async config(resourceName) {
    const resources = [{ resourceType: 'topic', resourceName, configNames: ['segment.ms'] }];
    const [result] = await call(await connect(kafka.Admin), 'describeConfigs', { resources });
    console.log(result.configEntries[0].configValue);
  },
};

commands[process.argv[2]](...process.argv.slice(3)).then(() => process.stdout.write('', () => process.exit(0)));
