import java.io.File;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The counterpart of jobworker/main.go. */
public final class JobWorker {
    public static void main(String[] args) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0], "group.id", "workers"));
        boolean explicit = args.length > 1;
        if (explicit) {
            settings.put("share.acknowledgement.mode", "explicit");
        }
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            while (true) {
                for (var job : consumer.poll(Duration.ofSeconds(1))) {
                    if (job.value().startsWith("poison")) {
                        Runtime.getRuntime().halt(9);
                    }
                    boolean retry = job.value().equals("retry") && job.deliveryCount().orElseThrow() == 1;
                    boolean release = explicit && (retry || new File(args[1]).exists());
                    System.out.println((release ? "released " : "done ") + job.value());
                    if (explicit) {
                        consumer.acknowledge(job, release ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                    }
                }
            }
        }
    }
}
