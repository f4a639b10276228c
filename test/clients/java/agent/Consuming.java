import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The operations of a consumer. */
final class Consuming {
    private static final Duration POLL = Duration.ofMillis(100);

    static KafkaConsumer<byte[], byte[]> consumer(Job job, Map<String, Object> more) {
        var settings = job.settings();
        settings.put("enable.auto.commit", false);
        settings.put("auto.offset.reset", "earliest");
        settings.put("isolation.level", job.committed ? "read_committed" : "read_uncommitted");
        settings.putAll(more);
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    /** Returns the offsets to commit after the records. */
    static Map<TopicPartition, OffsetAndMetadata> after(ConsumerRecords<byte[], byte[]> records) {
        var next = new HashMap<TopicPartition, OffsetAndMetadata>();
        records.forEach(r -> next.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1, r.leaderEpoch(), "")));
        return next;
    }

    static List<Job.Record> consume(Job job) {
        var consumer = consumer(job, Map.of());
        var partition = new TopicPartition(job.topic, job.partition);
        consumer.assign(List.of(partition));
        consumer.seek(partition, job.offset);
        var out = new ArrayList<Job.Record>();
        while (out.size() < job.count) {
            consumer.poll(POLL).forEach(r -> out.add(Job.Record.of(r)));
        }
        return out;
    }

    static long offsetAt(Job job) {
        var consumer = consumer(job, Map.of());
        var partition = new TopicPartition(job.topic, job.partition);
        if (job.time == -1) {
            return consumer.endOffsets(List.of(partition)).get(partition);
        }
        if (job.time == -2) {
            return consumer.beginningOffsets(List.of(partition)).get(partition);
        }
        return consumer.offsetsForTimes(Map.of(partition, job.time)).get(partition).offset();
    }

    static void member(Job job) {
        var settings = new HashMap<String, Object>(Map.of("group.id", job.group));
        if (job.assignor.equals("server")) {
            settings.put("group.protocol", "consumer");
        } else {
            var assignor = job.assignor.equals("cooperative") ? CooperativeStickyAssignor.class : RangeAssignor.class;
            settings.putAll(Map.of("partition.assignment.strategy", assignor.getName(),
                "session.timeout.ms", job.session, "heartbeat.interval.ms", job.session / 6));
        }
        if (!job.instance.isEmpty()) {
            settings.put("group.instance.id", job.instance);
        }
        try (var consumer = consumer(job, settings)) {
            consumer.subscribe(List.of(job.topic));
            while (!Agent.left()) {
                var polled = consumer.poll(POLL);
                if (!polled.isEmpty()) {
                    process(consumer, polled);
                }
            }
        }
    }

    private static void process(KafkaConsumer<byte[], byte[]> consumer, ConsumerRecords<byte[], byte[]> polled) {
        var records = new ArrayList<Job.Record>();
        polled.forEach(r -> records.add(Job.Record.of(r)));
        Agent.emit("records", Map.of("records", records));
        var next = after(polled);
        try {
            consumer.commitSync(next);
        } catch (KafkaException e) { // a rebalance refuses the commit; the records come again
            Agent.emit("trouble", Map.of("error", e.toString()));
            return;
        }
        var offsets = new HashMap<Integer, Long>();
        next.forEach((partition, o) -> offsets.put(partition.partition(), o.offset()));
        Agent.emit("committed", Map.of("offsets", offsets));
    }
}
