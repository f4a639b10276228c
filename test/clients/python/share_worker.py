"""The counterpart of java/tools/ShareWorker.java for confluent-kafka, which cannot renew."""

import sys

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def main(brokers, name, left):
    settings = {"bootstrap.servers": brokers, "group.id": name, "share.acknowledgement.mode": "explicit"}
    with ShareConsumer(settings) as consumer:
        consumer.subscribe([name])
        while left > 0:
            for message in consumer.poll(1):
                if message.error():
                    raise KafkaException(message.error())
                value, kind = message.value().decode(), AcknowledgeType.ACCEPT
                if value == "poison":
                    kind = AcknowledgeType.RELEASE
                elif message.delivery_count() == 1:
                    kind = AcknowledgeType[value]
                consumer.acknowledge(message, kind)
                print(f"{value}:{message.delivery_count()}", flush=True)
                left -= 1
            for error in consumer.commit_sync().values():
                if error:
                    raise error


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
