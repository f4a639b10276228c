import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

/** What the agent shall do: Job in agent/agent.go, as Gson reads it. */
final class Job {
    String op, topic, codec, group, instance, assignor, transactional, source;
    List<String> brokers;
    Login login;
    int partition, count, maxBytes, session, every, first;
    long offset, time;
    boolean idempotent, committed, hold;
    List<Record> records;
    List<Boolean> commits;
    Map<String, String> config;

    /** Returns the settings that every kind of client needs. */
    Map<String, Object> settings() {
        var settings = new HashMap<String, Object>(login.settings());
        settings.put("bootstrap.servers", String.join(",", brokers));
        return settings;
    }

    /** Returns a record whose value is a number. */
    ProducerRecord<byte[], byte[]> numbered(int partition, int number) {
        return new ProducerRecord<>(topic, partition, null, Integer.toString(number).getBytes(StandardCharsets.UTF_8));
    }

    static final class Header {
        String key;
        byte[] value;
    }

    static final class Record {
        int partition;
        long offset, time;
        byte[] key, value;
        List<Header> headers;

        static Record of(ConsumerRecord<byte[], byte[]> in) {
            var out = new Record();
            out.partition = in.partition();
            out.offset = in.offset();
            out.time = in.timestamp();
            out.key = in.key();
            out.value = in.value();
            for (var h : in.headers()) {
                var header = new Header();
                header.key = h.key();
                header.value = h.value();
                if (out.headers == null) {
                    out.headers = new ArrayList<>();
                }
                out.headers.add(header);
            }
            return out;
        }

        ProducerRecord<byte[], byte[]> to(String topic, int partition) {
            var out = new ProducerRecord<>(topic, partition, time == 0 ? null : time, key, value);
            if (headers != null) {
                headers.forEach(h -> out.headers().add(h.key, h.value));
            }
            return out;
        }
    }
}
