// Writes and reads records with either JavaScript client. registry_test.go has the protocol.

const fs = require('node:fs')

/**
 * @typedef {object} Job
 * @property {string} topic
 * @property {'AVRO' | 'PROTOBUF' | 'JSON'} type
 * @property {string} schema
 * @property {string} [importName]
 * @property {string} [importText]
 * @property {string} [message]
 * @property {string} [descriptors]
 * @property {object} [datum]
 * @property {string} [bytes]
 *
 * @typedef {object} Client
 * @property {(job: Job) => Promise<Buffer>} write
 * @property {(job: Job, bytes: Buffer) => Promise<unknown>} read
 */

/**
 * @param {string} url
 * @returns {Client}
 */
function confluent(url) {
  const sr = require('@confluentinc/schemaregistry')
  const pb = require('@bufbuild/protobuf')
  const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
  const registry = new sr.SchemaRegistryClient({ baseURLs: [url] })
  const serializers = { AVRO: sr.AvroSerializer, JSON: sr.JsonSerializer }
  const deserializers = { AVRO: sr.AvroDeserializer, JSON: sr.JsonDeserializer, PROTOBUF: sr.ProtobufDeserializer }
  /** @param {Job} job */
  const types = job => pb.createFileRegistry(pb.fromBinary(FileDescriptorSetSchema, Buffer.from(job.descriptors, 'base64')))

  return {
    async write(job) {
      // Unlike Confluent's other clients, this one registers only when it is told to.
      if (job.type === 'PROTOBUF') {
        const known = types(job)
        const serializer = new sr.ProtobufSerializer(registry, sr.SerdeType.VALUE, { autoRegisterSchemas: true, registry: known })
        return serializer.serialize(job.topic, pb.fromJson(known.getMessage(job.message), job.datum))
      }
      const name = job.importName
      if (name) {
        const imported = { schemaType: job.type, schema: job.importText }
        await registry.register(name, imported)
        const references = [{ name, subject: name, version: await registry.getVersion(name, imported) }]
        await registry.register(`${job.topic}-value`, { schemaType: job.type, schema: job.schema, references })
      }
      const settings = name ? { useLatestVersion: true } : { autoRegisterSchemas: true }
      return new serializers[job.type](registry, sr.SerdeType.VALUE, settings).serialize(job.topic, job.datum)
    },
    async read(job, bytes) {
      const datum = await new deserializers[job.type](registry, sr.SerdeType.VALUE, {}).deserialize(job.topic, bytes)
      return job.type === 'PROTOBUF' ? pb.toJson(types(job).getMessage(datum.$typeName), datum) : datum
    },
  }
}

/**
 * @param {string} url
 * @returns {Client}
 */
function kafkajs(url) {
  const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
  const registry = new SchemaRegistry({ host: url })
  return {
    async write(job) {
      const name = job.importName
      let references
      if (name) {
        await registry.register({ type: job.type, schema: job.importText }, { subject: name })
        references = [{ name, subject: name, version: 1 }]
      }
      const { id } = await registry.register({ type: job.type, schema: job.schema, references }, { subject: `${job.topic}-value` })
      return registry.encode(id, job.datum)
    },
    read: (_, bytes) => registry.decode(bytes),
  }
}

/** @returns {Promise<void>} */
async function main() {
  const [name, url] = process.argv.slice(2)
  for (const line of fs.readFileSync(0, 'utf8').trim().split('\n')) {
    /** @type {Job} */
    const job = JSON.parse(line)
    const client = { confluent, kafkajs }[name](url)
    const result = job.bytes ? await client.read(job, Buffer.from(job.bytes, 'base64')) : (await client.write(job)).toString('base64')
    console.log(JSON.stringify(result))
  }
}

main()
