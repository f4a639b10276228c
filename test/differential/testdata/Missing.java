import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/** Asks the broker args[0] for what raftsman lacks, and prints "FEATURE: OUTCOME" for each. args[1] is a scratch directory. */
public class Missing {
    static String broker;

    public static void main(String[] args) throws Exception {
        broker = args[0];
        Admin admin = Admin.create(settings());
        admin.createTopics(List.of(new NewTopic("java", 1, (short) 1))).all().get();
        Map<String, Callable<Object>> all = new LinkedHashMap<>();
        all.put("streams group", () -> streams(args[1]));
        all.put("describe streams groups", () -> admin.describeStreamsGroups(List.of("s")).all().get());
        all.put("create token", () -> admin.createDelegationToken().delegationToken().get());
        all.put("describe tokens", () -> admin.describeDelegationToken().delegationTokens().get());
        all.put("telemetry", () -> new KafkaProducer<>(settings(), new StringSerializer(), new StringSerializer()).clientInstanceId(Duration.ofMinutes(1)));
        all.put("metrics subscription", () -> set(admin, ConfigResource.Type.CLIENT_METRICS, "m", "interval.ms", "60000"));
        all.put("logger", () -> set(admin, ConfigResource.Type.BROKER_LOGGER, "1", "root", "DEBUG"));
        all.put("streams configuration", () -> set(admin, ConfigResource.Type.GROUP, "s", "streams.num.standby.replicas", "1"));
        all.put("tiered storage", () -> set(admin, ConfigResource.Type.TOPIC, "java", "remote.storage.enable", "true"));
        all.put("add voter", () -> admin.addRaftVoter(2, Uuid.randomUuid(), Set.of(new RaftVoterEndpoint("C", "localhost", 1))).all().get());
        all.put("remove voter", () -> admin.removeRaftVoter(2, Uuid.randomUuid()).all().get());
        all.put("unregister broker", () -> admin.unregisterBroker(2).all().get());
        all.put("controllers", Missing::controllers);
        all.put("enable a feature", () -> admin.updateFeatures(
            Map.of("streams.version", new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.UPGRADE)), new UpdateFeaturesOptions()).all().get());

        ExecutorService pool = Executors.newCachedThreadPool();
        Iterator<Future<Object>> results = pool.invokeAll(all.values(), 2, TimeUnit.MINUTES).iterator();
        for (String name : all.keySet()) {
            System.out.println(name + ": " + outcome(results.next()));
        }
        Runtime.getRuntime().halt(0);
    }

    static String outcome(Future<Object> result) throws InterruptedException {
        try {
            return "returned " + result.get();
        } catch (CancellationException e) {
            return "hangs";
        } catch (ExecutionException e) {
            Throwable cause = e;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            return cause.getClass().getSimpleName() + ": " + cause.getMessage();
        }
    }

    static Properties settings(String... pairs) {
        Properties p = new Properties();
        p.put("bootstrap.servers", broker);
        for (int i = 0; i < pairs.length; i += 2) {
            p.put(pairs[i], pairs[i + 1]);
        }
        return p;
    }

    static Object set(Admin admin, ConfigResource.Type type, String resource, String name, String value) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
        return admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, resource), List.of(change))).all().get();
    }

    static Object controllers() throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.controllers", broker))) {
            return admin.describeCluster().nodes().get();
        }
    }

    static Object streams(String dir) throws Exception {
        var builder = new StreamsBuilder();
        builder.stream("java").foreach((key, value) -> {});
        var streams = new KafkaStreams(builder.build(), settings("application.id", "streams", "group.protocol", "streams", "state.dir", dir));
        var failure = new CompletableFuture<Object>();
        streams.setUncaughtExceptionHandler(e -> {
            failure.completeExceptionally(e);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        return failure.get();
    }
}
