"""The counterpart of jobworker/main.go for confluent-kafka."""

import os
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


def main(brokers, outage=None):
    settings = {"bootstrap.servers": brokers, "group.id": "workers"}
    if outage:
        settings["share.acknowledgement.mode"] = "explicit"
    with ShareConsumer(settings) as consumer:
        consumer.subscribe(["jobs"])
        while True:
            for job in consumer.poll(1):
                if job.error():
                    sys.exit(str(job.error()))
                value = job.value().decode()
                if value.startswith("poison"):
                    os._exit(9)
                release = outage and (os.path.exists(outage) or (value == "retry" and job.delivery_count() == 1))
                print("released" if release else "done", value, flush=True)
                if outage:
                    consumer.acknowledge(job, AcknowledgeType.RELEASE if release else AcknowledgeType.ACCEPT)


if __name__ == "__main__":
    main(*sys.argv[1:])
