import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's command-line tools one after the other in one JVM, which is much faster than one JVM
 * for each. It reads a Command as a line of JSON, and writes a Result.
 */
public final class Tools {
    private record Command(String main, String[] args, String input) {}

    private record Result(int code, String output, String errors) {}

    /** Stands for the end of the process. */
    private static final class Exited extends Error {}

    /** The code of the running tool's first call of exit; some tools catch Exited and call it again. */
    private static Integer code;

    public static void main(String[] args) throws Exception {
        var json = new Gson();
        var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var results = System.out;
        Exit.setShutdownHookAdder((name, hook) -> {});
        Exit.setExitProcedure((status, message) -> {
            code = code == null ? status : code;
            throw new Exited();
        });
        for (String line; (line = commands.readLine()) != null; ) {
            results.println(json.toJson(run(json.fromJson(line, Command.class))));
        }
        Runtime.getRuntime().halt(0);
    }

    private static Result run(Command command) throws ReflectiveOperationException {
        var main = Class.forName(command.main).getMethod("main", String[].class);
        var output = new ByteArrayOutputStream();
        var errors = new ByteArrayOutputStream();
        var ownErrors = System.err;
        System.setIn(new ByteArrayInputStream(command.input.getBytes(StandardCharsets.UTF_8)));
        System.setOut(new PrintStream(output, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(errors, true, StandardCharsets.UTF_8));
        code = null;
        try {
            main.invoke(null, (Object) command.args);
        } catch (InvocationTargetException e) {
            if (code == null) {
                e.getCause().printStackTrace();
                code = 1;
            }
        }
        System.setErr(ownErrors);
        return new Result(code == null ? 0 : code, output.toString(StandardCharsets.UTF_8), errors.toString(StandardCharsets.UTF_8));
    }
}
