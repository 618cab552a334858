const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')

function registryOf({ url, user, password }) {
  return new SchemaRegistry({ host: url, ...(user && { auth: { username: user, password } }) })
}

exports.serialize = async request => {
  const registry = registryOf(request)
  const { type, text, reference, customer } = request.schema
  const { version } = await registry.register({ type, schema: customer }, { subject: reference })
  const references = [{ name: reference, subject: reference, version }]
  const { id } = await registry.register({ type, schema: text, references }, { subject: `${request.topic}-value` })
  return { value: await registry.encode(id, request.order) }
}

exports.deserializer = request => {
  const registry = registryOf(request)
  return (_topic, message) => registry.decode(message.value)
}
