// kafkajs as an agent.
'use strict'

const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, CompressionTypes, ConfigResourceTypes, Partitioners, logLevel } = require('kafkajs')
const { NoFeature, left, emit, plain, coded, tls, serve } = require('./agent')

function client(job) {
  const { mechanism, user, secret } = job.login
  return new Kafka({
    brokers: job.brokers,
    ssl: tls(job.login),
    sasl: mechanism ? { mechanism, username: user, password: secret, oauthBearerProvider: async () => ({ value: secret }) } : undefined,
    logLevel: logLevel.ERROR,
    logCreator: () => ({ log }) => console.error(JSON.stringify(log)),
  })
}

async function connected(part) {
  await part.connect()
  return part
}

const producer = (job, more) => connected(client(job).producer({ createPartitioner: Partitioners.DefaultPartitioner, ...more }))

// idempotence has the settings that kafkajs requires for it.
const idempotence = { idempotent: true, maxInFlightRequests: 1, retry: { retries: Number.MAX_SAFE_INTEGER, maxRetryTime: 1000 } }

// compression returns the job's codec. Those other than gzip are plug-ins of third parties.
function compression(job) {
  const type = { '': CompressionTypes.None, none: CompressionTypes.None, gzip: CompressionTypes.GZIP }[job.codec]
  if (type === undefined) throw new NoFeature(`kafkajs has no ${job.codec}`)
  return type
}

async function produce(job) {
  const messages = job.records.map(r => {
    const headers = {}
    for (const h of r.headers ?? []) (headers[h.key] ??= []).push(plain(h.value))
    return { partition: job.partition, key: plain(r.key), value: plain(r.value), headers, timestamp: r.time || undefined }
  })
  const batch = { topic: job.topic, compression: compression(job), messages }
  await (await producer(job, job.idempotent ? idempotence : {})).send(batch)
}

async function load(job) {
  const p = await producer(job, idempotence)
  let going = true
  left.then(() => (going = false))
  for (let n = job.first; going; n++) {
    await p.send({ topic: job.topic, messages: [{ partition: n % job.count, value: String(n) }] })
    await emit('acked', { numbers: [n] })
    await sleep(job.every)
  }
}

function record(partition, m) {
  const headers = Object.entries(m.headers).flatMap(([key, values]) => [values].flat().map(v => ({ key, value: coded(v) })))
  return { partition, offset: Number(m.offset), key: coded(m.key), value: coded(m.value), time: Number(m.timestamp), headers: headers.length ? headers : null }
}

async function subscribed(job, topic, more) {
  const c = await connected(client(job).consumer({ groupId: job.group, readUncommitted: !job.committed, maxWaitTimeInMs: 200, ...more }))
  await c.subscribe({ topic, fromBeginning: true })
  return c
}

// read returns the first count records of the job's partition. kafkajs consumes only in a group.
async function read(job, topic, count) {
  const c = await subscribed(job, topic, { groupId: `reader-${process.pid}`, maxBytesPerPartition: job.max_bytes || undefined })
  const records = []
  await new Promise((resolve, reject) => {
    c.on(c.events.CRASH, e => e.payload.restart || reject(e.payload.error))
    c.on(c.events.GROUP_JOIN, () => c.seek({ topic, partition: job.partition, offset: String(job.offset) }))
    const eachMessage = async ({ partition, message }) => partition === job.partition && records.push(record(partition, message)) >= count && resolve()
    c.run({ autoCommit: false, eachMessage }).catch(reject)
  })
  return records
}

async function consume(job) {
  try {
    return { records: await read(job, job.topic, job.count) }
  } catch (e) {
    throw /compression not implemented/.test(e.message) ? new NoFeature(e.message) : e
  }
}

async function member(job) {
  if (job.instance || !['', 'range'].includes(job.assignor)) {
    throw new NoFeature('kafkajs has no static members, cooperative rebalancing or KIP-848')
  }
  const c = await subscribed(job, job.topic, { sessionTimeout: job.session, heartbeatInterval: job.session / 6 })
  c.on(c.events.CRASH, e => emit('trouble', { error: String(e.payload.error) }))
  await c.run({ eachBatch: ({ batch }) => emit('records', { records: batch.messages.map(m => record(batch.partition, m)) }) })
  await left
  await c.disconnect()
}

async function transact(job) {
  const p = await producer(job, { ...idempotence, transactionalId: job.transactional })
  const source = job.source && (await read(job, job.source, job.commits.length))
  for (const [i, commit] of job.commits.entries()) {
    const t = await p.transaction()
    await t.send({ topic: job.topic, messages: Array.from({ length: job.count }, (_, partition) => ({ partition, value: String(job.first + i) })) })
    if (source) {
      await t.sendOffsets({ consumerGroupId: job.group, topics: [{ topic: job.source, partitions: [{ partition: 0, offset: String(source[i].offset + 1) }] }] })
    }
    await emit('open')
    if (job.hold) await left
    await (commit ? t.commit() : t.abort())
  }
}

const admin = operation => async job => operation(await connected(client(job).admin()), job)

const entries = job => Object.entries(job.config ?? {}).map(([name, value]) => ({ name, value }))

const resource = job => ({ type: ConfigResourceTypes.TOPIC, name: job.topic })

async function offsetAt(a, job) {
  const all = await (job.time < 0 ? a.fetchTopicOffsets(job.topic) : a.fetchTopicOffsetsByTimestamp(job.topic, job.time))
  const found = all.find(p => p.partition === job.partition)
  return { count: Number(job.time === -2 ? found.low : found.offset) }
}

async function createTopic(a, job) {
  const topic = { topic: job.topic, numPartitions: job.count, replicationFactor: 3, configEntries: entries(job) }
  if (!(await a.createTopics({ topics: [topic] }))) throw new Error('the topic exists')
}

async function deleteRecords(a, job) {
  await a.fetchTopicOffsets(job.topic) // deleteTopicRecords does not load the topic's metadata itself
  await a.deleteTopicRecords({ topic: job.topic, partitions: [{ partition: job.partition, offset: String(job.offset) }] })
}

async function describeConfig(a, job) {
  const { resources } = await a.describeConfigs({ resources: [resource(job)] })
  return { config: Object.fromEntries(resources[0].configEntries.map(e => [e.configName, e.configValue])) }
}

async function describeGroup(a, job) {
  const { groups } = await a.describeGroups([job.group])
  return { names: [groups[0].state], count: groups[0].members.length }
}

serve({
  produce, consume, load, member, transact,
  offset_at: admin(offsetAt),
  create_topic: admin(createTopic),
  describe_topic: admin(async (a, j) => ({ count: (await a.fetchTopicMetadata({ topics: [j.topic] })).topics[0].partitions.length })),
  create_partitions: admin(async (a, j) => void (await a.createPartitions({ topicPartitions: [{ topic: j.topic, count: j.count }] }))),
  delete_topic: admin(async (a, j) => void (await a.deleteTopics({ topics: [j.topic] }))),
  describe_config: admin(describeConfig),
  alter_config: admin(async (a, j) => void (await a.alterConfigs({ resources: [{ ...resource(j), configEntries: entries(j) }] }))),
  delete_records: admin(deleteRecords),
  list_topics: admin(async a => ({ names: await a.listTopics() })),
  list_groups: admin(async a => ({ names: (await a.listGroups()).groups.map(g => g.groupId) })),
  describe_group: admin(describeGroup),
  delete_group: admin(async (a, j) => void (await a.deleteGroups([j.group]))),
})
