import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.Arrays;
import org.apache.avro.Schema;
import org.apache.avro.SystemLimitException;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;

/**
 * Reads a JSON array of schemas with payloads, and prints a verdict for each payload: invalid, huge (beyond a limit),
 * trailing (bytes are left over), unusual (Java would write the value in another way) or valid.
 */
public class AvroPayloads {
    public static void main(String[] args) throws Exception {
        for (String limit : new String[] {"collectionItems", "bytes", "string"}) {
            System.setProperty("org.apache.avro.limits." + limit + ".maxLength", "100000");
        }
        StringBuilder out = new StringBuilder();
        for (JsonNode set : new ObjectMapper().readTree(System.in)) {
            Schema schema = new Schema.Parser().setValidateDefaults(false).parse(set.get("Schema").asText());
            // The fast reader resolves defaults, which a registry does not check.
            GenericData data = new GenericData().setFastReaderEnabled(false);
            GenericDatumReader<Object> reader = new GenericDatumReader<>(schema, schema, data) {
                @Override
                protected Class<?> findStringClass(Schema string) {
                    return String.class;
                }
            };
            for (JsonNode payload : set.get("Payloads")) {
                out.append(verdict(schema, reader, payload.binaryValue())).append('\n');
            }
        }
        System.out.print(out);
    }

    static String verdict(Schema schema, GenericDatumReader<Object> reader, byte[] payload) throws IOException {
        BinaryDecoder decoder = DecoderFactory.get().binaryDecoder(payload, null);
        Object value;
        try {
            value = reader.read(null, decoder);
        } catch (IOException | RuntimeException e) {
            return e instanceof SystemLimitException ? "huge" : "invalid";
        } catch (StackOverflowError e) { // Java cannot build a reader for some recursive types
            return "huge";
        }
        if (!decoder.isEnd()) {
            return "trailing";
        }
        ByteArrayOutputStream again = new ByteArrayOutputStream();
        new GenericDatumWriter<>(schema).write(value, EncoderFactory.get().directBinaryEncoder(again, null));
        return Arrays.equals(again.toByteArray(), payload) ? "valid" : "unusual";
    }
}
