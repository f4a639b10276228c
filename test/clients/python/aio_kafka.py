"""aiokafka (requirements.txt) as an agent."""

import asyncio
import logging

import agent
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.abc import AbstractTokenProvider
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic, RecordsToDelete
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import KafkaError, for_code
from aiokafka.helpers import create_ssl_context


class Token(AbstractTokenProvider):
    def __init__(self, value):
        self.value = value

    async def token(self):
        return self.value


def config(job):
    login, c = job["login"], {"bootstrap_servers": job["brokers"]}
    if login["ca"]:
        logging.basicConfig(level=logging.ERROR)  # a failed login is only logged
        c.update(security_protocol="SSL", ssl_context=create_ssl_context(cafile=login["ca"], certfile=login["cert"] or None))
    if login["mechanism"]:
        c.update(security_protocol="SASL_SSL", sasl_mechanism=login["mechanism"], sasl_plain_username=login["user"],
                 sasl_plain_password=login["secret"], sasl_oauth_token_provider=Token(login["secret"]))
    return c


async def producer(job, **more):
    if job["codec"] not in ("", "none"):
        more["compression_type"] = job["codec"]
    if job["max_bytes"]:
        more["max_request_size"] = job["max_bytes"]
    p = AIOKafkaProducer(acks="all", **config(job), **more)
    await p.start()
    return p


async def consumer(job, *topics, **more):
    c = AIOKafkaConsumer(*topics, enable_auto_commit=False, auto_offset_reset="earliest",
                         isolation_level=agent.isolation(job), **config(job), **more)
    await c.start()
    return c


async def produce(job):
    p = await producer(job, enable_idempotence=job["idempotent"])
    await asyncio.gather(*[await p.send(job["topic"], value, key, job["partition"], when, headers)
                           for key, value, headers, when in agent.records(job)])


async def load(job):
    p = await producer(job, enable_idempotence=True)
    for n, partition, value in agent.paced(job):
        await p.send_and_wait(job["topic"], value, partition=partition)
        agent.emit("acked", numbers=[n])


def record(m):
    return agent.record(m.partition, m.offset, m.key, m.value, m.headers, m.timestamp)


async def assigned_consumer(job):
    c, tp = await consumer(job), TopicPartition(job["topic"], job["partition"])
    c.assign([tp])
    return c, tp


async def consume(job):
    c, tp = await assigned_consumer(job)
    c.seek(tp, job["offset"])
    return {"records": [record(await c.getone()) for _ in range(job["count"])]}


async def offset_at(job):
    c, tp = await assigned_consumer(job)
    if job["time"] < 0:
        return {"count": (await (c.end_offsets if job["time"] == -1 else c.beginning_offsets)([tp]))[tp]}
    return {"count": (await c.offsets_for_times({tp: job["time"]}))[tp].offset}


async def member(job):
    if job["assignor"] in ("cooperative", "server"):
        raise agent.NoFeature("aiokafka has neither cooperative rebalancing nor KIP-848")
    c = await consumer(job, job["topic"], group_id=job["group"], group_instance_id=job["instance"] or None,
                       session_timeout_ms=job["session"], heartbeat_interval_ms=job["session"] // 6)
    while not agent.left.is_set():
        batches = await c.getmany(timeout_ms=200)
        if not batches:
            continue
        agent.emit("records", records=[record(m) for b in batches.values() for m in b])
        offsets = {tp: b[-1].offset + 1 for tp, b in batches.items()}
        try:
            await c.commit(offsets)
            agent.emit("committed", offsets={str(tp.partition): o for tp, o in offsets.items()})
        except KafkaError as e:  # a rebalance refuses the commit; the records come again
            agent.emit("trouble", error=str(e))
    await c.stop()


async def transact(job):
    p = await producer(job, transactional_id=job["transactional"])
    source = job["source"] and await consumer(job, job["source"], group_id=job["group"])
    for value, commit in agent.transactions(job):
        await p.begin_transaction()
        await asyncio.gather(*[await p.send(job["topic"], value, partition=i) for i in range(job["count"])])
        if source:
            m = await source.getone()
            await p.send_offsets_to_transaction({TopicPartition(m.topic, m.partition): m.offset + 1}, job["group"])
        await asyncio.to_thread(agent.opened, job)
        await (p.commit_transaction() if commit else p.abort_transaction())


def admin(do):
    async def run(job):
        a = AIOKafkaAdminClient(**config(job))
        await a.start()
        return await do(a, job)
    return run


def check(code):
    if code:
        raise for_code(code)


def resource(job):
    return ConfigResource(ConfigResourceType.TOPIC, job["topic"], configs=job["config"])


async def create_topic(a, job):
    response = await a.create_topics([NewTopic(job["topic"], job["count"], 3, topic_configs=job["config"])])
    check(response.topic_errors[0][1])


async def describe_topic(a, job):
    return {"count": len((await a.describe_topics([job["topic"]]))[0]["partitions"])}


async def create_partitions(a, job):
    await a.create_partitions({job["topic"]: NewPartitions(job["count"])})


async def delete_topic(a, job):
    check((await a.delete_topics([job["topic"]])).topic_error_codes[0][1])


async def describe_config(a, job):
    [response] = await a.describe_configs([resource(job)])
    check(response.resources[0][0])
    return {"config": {e[0]: e[1] for e in response.resources[0][4]}}


async def alter_config(a, job):
    [response] = await a.alter_configs([resource(job)])
    check(response.resources[0][0])


async def delete_records(a, job):
    await a.delete_records({TopicPartition(job["topic"], job["partition"]): RecordsToDelete(job["offset"])})


async def list_topics(a, _):
    return {"names": await a.list_topics()}


async def list_groups(a, _):
    return {"names": [g[0] for g in await a.list_consumer_groups()]}


async def describe_group(a, job):
    [response] = await a.describe_consumer_groups([job["group"]])
    code, _, state, _, _, members, *_ = response.groups[0]
    check(code)
    return {"names": [state], "count": len(members)}


def blocking(operation):
    """Unlike asyncio.run, it does not wait for the client's tasks afterwards."""
    return lambda job: asyncio.new_event_loop().run_until_complete(operation(job))


agent.serve({
    **{op.__name__: blocking(op) for op in (produce, consume, offset_at, load, member, transact)},
    **{op.__name__: blocking(admin(op)) for op in (create_topic, describe_topic, create_partitions, delete_topic, describe_config,
                                                   alter_config, delete_records, list_topics, list_groups, describe_group)},
})
