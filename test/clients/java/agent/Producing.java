import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The operations of a producer. */
final class Producing {
    private static KafkaProducer<byte[], byte[]> producer(Job job, boolean idempotent) {
        var settings = job.settings();
        settings.put("enable.idempotence", idempotent);
        if (!job.codec.isEmpty()) {
            settings.put("compression.type", job.codec);
        }
        if (job.maxBytes > 0) {
            settings.put("max.request.size", job.maxBytes);
        }
        if (!job.transactional.isEmpty()) {
            settings.put("transactional.id", job.transactional);
        }
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private static void deliver(KafkaProducer<byte[], byte[]> producer, List<ProducerRecord<byte[], byte[]>> records) throws Exception {
        for (Future<?> sent : records.stream().map(producer::send).toList()) {
            sent.get();
        }
    }

    static void produce(Job job) throws Exception {
        deliver(producer(job, job.idempotent), job.records.stream().map(r -> r.to(job.topic, job.partition)).toList());
    }

    static void load(Job job) throws Exception {
        var failed = new AtomicReference<Exception>();
        try (var producer = producer(job, true)) {
            for (int n = job.first; !Agent.left() && failed.get() == null; n++) {
                var numbers = List.of(n);
                producer.send(job.numbered(n % job.count, n), (where, e) -> {
                    if (e == null) {
                        Agent.emit("acked", Map.of("numbers", numbers));
                    } else {
                        failed.compareAndSet(null, e);
                    }
                });
                Thread.sleep(job.every);
            }
        }
        if (failed.get() != null) {
            throw failed.get();
        }
    }

    static void transact(Job job) throws Exception {
        var producer = producer(job, true);
        producer.initTransactions();
        KafkaConsumer<byte[], byte[]> source = null;
        if (!job.source.isEmpty()) {
            source = Consuming.consumer(job, Map.of("group.id", job.group, "max.poll.records", 1));
            source.subscribe(List.of(job.source));
        }
        int number = job.first;
        for (boolean commit : job.commits) {
            producer.beginTransaction();
            var records = new ArrayList<ProducerRecord<byte[], byte[]>>();
            for (int partition = 0; partition < job.count; partition++) {
                records.add(job.numbered(partition, number));
            }
            number++;
            deliver(producer, records);
            if (source != null) {
                var polled = source.poll(Duration.ofMinutes(1));
                while (polled.isEmpty()) {
                    polled = source.poll(Duration.ofMinutes(1));
                }
                producer.sendOffsetsToTransaction(Consuming.after(polled), source.groupMetadata());
            }
            Agent.emit("open", Map.of());
            if (job.hold) {
                Agent.LEFT.await();
            }
            if (commit) {
                producer.commitTransaction();
            } else {
                producer.abortTransaction();
            }
        }
    }
}
