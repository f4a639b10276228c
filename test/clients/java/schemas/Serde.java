import com.google.gson.Gson;
import com.google.gson.JsonElement;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.SchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumWriter;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.avro.shaded.org.apache.avro.io.EncoderFactory;

/**
 * Writes and reads Avro records with Confluent's registry client. Flink's jar lacks Confluent's
 * serializers, so this class frames the records. registry_test.go has the protocol.
 */
public final class Serde {
    private record Job(String topic, String schema, String importName, String importText, JsonElement datum, String bytes) {}

    private static final int CACHED_SCHEMAS = 10;
    private static final int PREFIX_LENGTH = 5;

    public static void main(String[] args) throws Exception {
        var json = new Gson();
        var jobs = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var results = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        for (String line; (line = jobs.readLine()) != null; ) {
            var job = json.fromJson(line, Job.class);
            var registry = new CachedSchemaRegistryClient(args[0], CACHED_SCHEMAS);
            if (job.bytes == null) {
                results.println(json.toJson(Base64.getEncoder().encodeToString(write(registry, job))));
            } else {
                results.println(read(registry, job.topic, Base64.getDecoder().decode(job.bytes)));
            }
        }
    }

    private static byte[] write(SchemaRegistryClient registry, Job job) throws Exception {
        List<SchemaReference> references = List.of();
        if (job.importName != null) {
            var imported = new AvroSchema(job.importText);
            registry.register(job.importName, imported);
            references = List.of(new SchemaReference(job.importName, job.importName, registry.getVersion(job.importName, imported)));
        }
        var schema = (AvroSchema) registry.parseSchema(AvroSchema.TYPE, job.schema, references).orElseThrow();
        var avro = schema.rawSchema();
        var datum = new GenericDatumReader<Object>(avro).read(null, DecoderFactory.get().jsonDecoder(avro, job.datum.toString()));

        var bytes = new ByteArrayOutputStream();
        var out = new DataOutputStream(bytes);
        out.writeByte(0);
        out.writeInt(registry.register(job.topic + "-value", schema));
        new GenericDatumWriter<Object>(avro).write(datum, EncoderFactory.get().directBinaryEncoder(out, null));
        return bytes.toByteArray();
    }

    /** Returns a record, whose toString is JSON. */
    private static Object read(SchemaRegistryClient registry, String topic, byte[] bytes) throws Exception {
        var schema = (AvroSchema) registry.getSchemaBySubjectAndId(topic + "-value", ByteBuffer.wrap(bytes).getInt(1));
        var decoder = DecoderFactory.get().binaryDecoder(bytes, PREFIX_LENGTH, bytes.length - PREFIX_LENGTH, null);
        return new GenericDatumReader<Object>(schema.rawSchema()).read(null, decoder);
    }
}
