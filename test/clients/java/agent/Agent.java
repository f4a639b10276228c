import com.google.gson.FieldNamingPolicy;
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonDeserializer;
import com.google.gson.JsonPrimitive;
import com.google.gson.JsonSerializer;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Writer;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CountDownLatch;

/** The Java client as an agent; agent/agent.go has the protocol. It compiles with Kafka 3 and 4. */
public final class Agent {
    /** Opens when the standard input ends. */
    static final CountDownLatch LEFT = new CountDownLatch(1);

    private static final Gson JSON = new GsonBuilder()
        .setFieldNamingPolicy(FieldNamingPolicy.LOWER_CASE_WITH_UNDERSCORES)
        .registerTypeAdapter(byte[].class, (JsonSerializer<byte[]>) (b, type, c) -> new JsonPrimitive(Base64.getEncoder().encodeToString(b)))
        .registerTypeAdapter(byte[].class, (JsonDeserializer<byte[]>) (e, type, c) -> Base64.getDecoder().decode(e.getAsString()))
        .create();

    /** The client has no such feature. */
    static final class NoFeature extends Exception {}

    static boolean left() {
        return LEFT.getCount() == 0;
    }

    static synchronized void emit(String kind, Map<String, ?> fields) {
        var event = new HashMap<String, Object>(fields);
        event.put("kind", kind);
        System.out.println(JSON.toJson(event));
    }

    public static void main(String[] args) throws IOException {
        var in = new BufferedReader(new InputStreamReader(System.in));
        Job job = JSON.fromJson(in.readLine(), Job.class);
        new Thread(() -> {
            try {
                in.transferTo(Writer.nullWriter());
            } catch (IOException e) {
                e.printStackTrace();
            }
            LEFT.countDown();
        }).start();
        try {
            emit("done", run(job));
        } catch (NoFeature e) {
            emit("done", Map.of("error", "the client has no such feature", "none", true));
        } catch (Throwable e) {
            emit("done", Map.of("error", e.getCause() == null ? e.toString() : e + ": " + e.getCause()));
        }
        Runtime.getRuntime().halt(0);
    }

    private static Map<String, ?> run(Job job) throws Exception {
        switch (job.op) {
            case "produce" -> Producing.produce(job);
            case "load" -> Producing.load(job);
            case "transact" -> Producing.transact(job);
            case "member" -> Consuming.member(job);
            case "consume" -> {
                return Map.of("records", Consuming.consume(job));
            }
            case "offset_at" -> {
                return Map.of("count", Consuming.offsetAt(job));
            }
            default -> {
                return Administering.run(job);
            }
        }
        return Map.of();
    }
}
