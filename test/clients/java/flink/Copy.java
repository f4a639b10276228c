import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * A Flink job that copies the topic "numbers" to the topic "copies", exactly once.
 *
 * <p>Arguments: the brokers, and a value at which the job fails once and returns to its last checkpoint.
 * Optionally also the sink's uid and a directory. The job then resumes from the savepoint in that
 * directory, if there is one, and stops with a savepoint when a file named "stop" appears there.
 */
public final class Copy {
    private static final class FailOnce extends RichMapFunction<String, String> {
        private static final long serialVersionUID = 1;
        private static volatile boolean failed;
        private final String trigger;

        FailOnce(String trigger) {
            this.trigger = trigger;
        }

        @Override
        public String map(String value) {
            if (!failed && value.equals(trigger)) {
                failed = true;
                throw new IllegalStateException("planned failure");
            }
            return value;
        }
    }

    public static void main(String[] args) throws Exception {
        var sinkName = args.length > 2 ? args[2] : "copy";
        var dir = args.length > 3 ? Path.of(args[3]) : null;
        var source = KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics("numbers")
            .setGroupId("copy")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        var sink = KafkaSink.<String>builder()
            .setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic("copies")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(sinkName)
            .setProperty("transaction.timeout.ms", "900000") // Flink's default exceeds transaction.max.timeout.ms
            .build();

        var loopback = Map.of("rest.bind-address", "127.0.0.1", "jobmanager.bind-host", "127.0.0.1", "taskmanager.bind-host", "127.0.0.1");
        var settings = Configuration.fromMap(loopback);
        if (dir != null && Files.exists(dir.resolve("latest"))) {
            settings.setString("execution.state-recovery.path", Files.readString(dir.resolve("latest")));
            settings.setString("execution.state-recovery.ignore-unclaimed-state", "true"); // --allowNonRestoredState
        }
        var flink = StreamExecutionEnvironment.createLocalEnvironment(1, settings);
        flink.enableCheckpointing(1000);
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "numbers").uid("numbers").map(new FailOnce(args[1])).sinkTo(sink).uid(sinkName);
        if (dir == null) {
            flink.execute("copy");
            return;
        }
        var job = flink.executeAsync("copy");
        while (!Files.deleteIfExists(dir.resolve("stop"))) {
            Thread.sleep(100);
        }
        Files.writeString(dir.resolve("latest"), job.stopWithSavepoint(false, dir.toUri().toString(), SavepointFormatType.CANONICAL).get());
        System.exit(0);
    }
}
