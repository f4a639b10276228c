import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * ShareWorker BROKERS NAME COUNT reads the topic NAME in the share group NAME, and prints COUNT deliveries.
 * A record's value names its first acknowledgement. Afterwards it is accepted, unless it is "poison".
 */
public final class ShareWorker {
    public static void main(String[] args) {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit");
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            var seen = new HashSet<String>();
            for (int left = Integer.parseInt(args[2]); left > 0; ) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    var type = AcknowledgeType.ACCEPT;
                    if (record.value().equals("poison")) {
                        type = AcknowledgeType.RELEASE;
                    } else if (seen.add(record.value())) {
                        type = AcknowledgeType.valueOf(record.value());
                    }
                    consumer.acknowledge(record, type);
                    System.out.println(record.value() + ":" + record.deliveryCount().orElseThrow());
                    left--;
                }
                for (var error : consumer.commitSync().values()) {
                    if (error.isPresent()) {
                        throw error.get();
                    }
                }
            }
        }
    }
}
