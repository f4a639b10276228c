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

    private static final ByteArrayOutputStream OUTPUT = new ByteArrayOutputStream();
    private static final ByteArrayOutputStream ERRORS = new ByteArrayOutputStream();

    /** The running tool's result, from its first call of exit on. Some tools catch Exited and go on. */
    private static Result result;

    public static void main(String[] args) throws Exception {
        var json = new Gson();
        var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var results = System.out;
        Exit.setShutdownHookAdder((name, hook) -> {});
        Exit.setExitProcedure((code, message) -> {
            end(code);
            throw new Exited();
        });
        for (String line; (line = commands.readLine()) != null; ) {
            run(json.fromJson(line, Command.class));
            results.println(json.toJson(result));
        }
        Runtime.getRuntime().halt(0);
    }

    private static void run(Command command) throws ReflectiveOperationException {
        var main = Class.forName(command.main).getMethod("main", String[].class);
        var ownErrors = System.err;
        result = null;
        OUTPUT.reset();
        ERRORS.reset();
        System.setIn(new ByteArrayInputStream(command.input.getBytes(StandardCharsets.UTF_8)));
        System.setOut(new PrintStream(OUTPUT, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(ERRORS, true, StandardCharsets.UTF_8));
        try {
            main.invoke(null, (Object) command.args);
            end(0);
        } catch (InvocationTargetException e) {
            e.getCause().printStackTrace();
            end(1);
        }
        System.setErr(ownErrors);
    }

    private static void end(int code) {
        if (result == null) {
            result = new Result(code, OUTPUT.toString(StandardCharsets.UTF_8), ERRORS.toString(StandardCharsets.UTF_8));
        }
    }
}
