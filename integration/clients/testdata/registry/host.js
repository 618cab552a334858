// Runs the requests of registry_test.go, one line of JSON each. The argument names the file with the registry's
// client. KafkaJS carries the records of both.
const { randomUUID } = require('node:crypto')
const { readFileSync } = require('node:fs')
const { createInterface } = require('node:readline')
const { Kafka, logLevel } = require('kafkajs')
const library = require(`./${process.argv[2]}.js`)

function kafkaOf({ broker, user, password, ca }) {
  const login = user && { ssl: { ca: readFileSync(ca) }, sasl: { mechanism: 'scram-sha-512', username: user, password } }
  return new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING, ...login })
}

async function write(request) {
  const message = await library.serialize(request)
  const producer = kafkaOf(request).producer()
  await producer.connect()
  await producer.send({ topic: request.topic, messages: [message] }).finally(() => producer.disconnect())
}

async function read(request) {
  const consumer = kafkaOf(request).consumer({ groupId: `orders-${randomUUID()}`, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topics: request.topics, fromBeginning: true })
  const records = []
  await new Promise((resolve, reject) => {
    const eachMessage = async record => {
      if (records.push(record) === request.count) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  }).finally(() => consumer.disconnect())

  const deserialize = library.deserializer(request)
  const orders = []
  for (const { topic, message } of records) orders.push(await deserialize(topic, message))
  return orders
}

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const [operation, request] = JSON.parse(line)
    const answer = await { write, read }[operation](request).then(
      orders => ({ orders }),
      error => ({ error: `status ${error.status}: ${error.stack}` }),
    )
    console.log(JSON.stringify(answer))
  }
}

main()
