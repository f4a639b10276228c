import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads a JSON array of [reader, writer] pairs, and prints one verdict for each. */
public class AvroVerdicts {
    public static void main(String[] args) throws Exception {
        for (String[] pair : new ObjectMapper().readValue(System.in, String[][].class)) {
            System.out.println(verdict(pair[0], pair[1]));
        }
    }

    static String verdict(String readerText, String writerText) {
        Schema reader, writer;
        try {
            reader = new Schema.Parser().setValidateDefaults(false).parse(readerText);
            writer = new Schema.Parser().setValidateDefaults(false).parse(writerText);
        } catch (RuntimeException e) {
            return "invalid";
        }
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name().toLowerCase();
        } catch (AvroRuntimeException e) {
            if (e.getMessage().contains("matches multiple fields")) {
                return "ambiguous";
            }
            throw e;
        }
    }
}
