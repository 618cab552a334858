const { create, createFileRegistry, createMutableRegistry, fromBinary } = require('@bufbuild/protobuf')
const { FileDescriptorProtoSchema, FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
const sr = require('@confluentinc/schemaregistry')

const serializers = { AVRO: sr.AvroSerializer, PROTOBUF: sr.ProtobufSerializer, JSON: sr.JsonSerializer }
const deserializers = { AVRO: sr.AvroDeserializer, PROTOBUF: sr.ProtobufDeserializer, JSON: sr.JsonDeserializer }

function registryOf({ url, user, password }) {
  const login = user && { basicAuthCredentials: { credentialsSource: 'USER_INFO', userInfo: `${user}:${password}` } }
  return new sr.SchemaRegistryClient({ baseURLs: [url], ...login })
}

// The Protobuf serializer registers a message's file and its imports itself.
function prepareProtobuf({ schema, order }) {
  const file = schema.descriptors.map(d => fromBinary(FileDescriptorProtoSchema, Buffer.from(d, 'base64')))
  const type = createFileRegistry(create(FileDescriptorSetSchema, { file })).getMessage('shop.Order')
  return [{ autoRegisterSchemas: true, registry: createMutableRegistry(type) }, create(type, order)]
}

// The other serializers would derive a schema without references from the value.
async function prepareText(registry, { topic, schema, order }) {
  const { type: schemaType, reference: name } = schema
  const customer = { schemaType, schema: schema.customer }
  await registry.register(name, customer)
  const references = [{ name, subject: name, version: await registry.getVersion(name, customer) }]
  const useSchemaId = await registry.register(`${topic}-value`, { schemaType, schema: schema.text, references })
  return [{ useSchemaId }, order]
}

exports.serialize = async request => {
  const registry = registryOf(request)
  const { type } = request.schema
  const [config, order] = type === 'PROTOBUF' ? prepareProtobuf(request) : await prepareText(registry, request)
  if (request.inHeader) config.schemaIdSerializer = sr.HeaderSchemaIdSerializer
  const headers = {}
  const serializer = new serializers[type](registry, sr.SerdeType.VALUE, config)
  return { value: await serializer.serialize(request.topic, order, headers), headers }
}

exports.deserializer = request => {
  const deserializer = new deserializers[request.schema.type](registryOf(request), sr.SerdeType.VALUE, {})
  return (topic, message) => deserializer.deserialize(topic, message.value, message.headers)
}
