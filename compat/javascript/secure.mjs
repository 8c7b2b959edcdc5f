// Runs the secure cases with the client that COMPAT_NAME names. The contract is in compat/README.md.
import { readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

const PARTITIONS = [0, 1, 2]
const read = path => readFileSync(path, 'utf8')

function tls ({ mechanism, user, secret }) {
  const ca = read(process.env.COMPAT_AUTHORITY)
  return mechanism === 'SSL' ? { ca, cert: read(user), key: read(secret) } : { ca }
}

async function kafkajs (test) {
  const { Kafka, logLevel } = (await import('kafkajs')).default
  const { name, servers, mechanism, user, secret, topic, group } = test
  const sasl = { mechanism, username: user, password: secret, oauthBearerProvider: async () => ({ value: read(secret) }) }
  const kafka = new Kafka({
    brokers: servers.split(','),
    ssl: tls(test),
    sasl: mechanism === 'SSL' ? undefined : sasl,
    connectionTimeout: 30000,
    authenticationTimeout: 30000,
    logLevel: logLevel.NOTHING
  })
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: group, maxWaitTimeInMs: 50 })]
  try {
    await producer.connect()
    await producer.send({ topic, messages: PARTITIONS.map(partition => ({ partition, value: name })) })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    let found = 0
    await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, event => event.payload.restart || reject(event.payload.error))
      const eachMessage = async ({ message }) => String(message.value) === name && ++found === PARTITIONS.length && resolve()
      consumer.run({ eachMessage }).catch(reject)
    })
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
}

async function platformatic (test) {
  const { Consumer, Producer } = await import('@platformatic/kafka')
  const { name, servers, mechanism, user, secret, topic, group } = test
  const options = { clientId: name, bootstrapBrokers: servers.split(','), tls: tls(test), connectTimeout: 30000, retryDelay: 200 }
  if (mechanism === 'OAUTHBEARER') options.sasl = { mechanism, token: read(secret) }
  else if (mechanism !== 'SSL') options.sasl = { mechanism, username: user, password: secret }
  const [producer, consumer] = [new Producer(options), new Consumer({ ...options, groupId: group, maxWaitTime: 50 })]
  try {
    await producer.send({ messages: PARTITIONS.map(partition => ({ topic, partition, value: Buffer.from(name) })) })
    let found = 0
    for await (const message of await consumer.consume({ topics: [topic], mode: 'earliest' })) {
      if (String(message.value) === name && ++found === PARTITIONS.length) break
    }
  } finally {
    await Promise.allSettled([producer.close(), consumer.close(true)])
  }
}

// The message of an error, and those of its causes.
function reasons (error) {
  return [error.message, ...[error.cause, ...error.errors ?? []].filter(Boolean).map(reasons)].join(': ')
}

const run = { kafkajs, platformatic }[process.env.COMPAT_NAME]
for (const text of process.argv.slice(2)) {
  const [name, servers, mechanism, user, secret, topic, group] = text.split('\t')
  const late = setTimeout(60000).then(() => 'fail\tno result within a minute')
  const outcome = run({ name, servers, mechanism, user, secret, topic, group })
    .then(() => 'ok\t', error => `fail\t${reasons(error).replace(/\s+/g, ' ')}`)
  console.log(`${name}\t${await Promise.race([outcome, late])}`)
}
process.exit(0)
