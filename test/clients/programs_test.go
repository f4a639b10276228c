package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/child"
)

// classes is the directory for compiled Java code. TestMain makes and removes it.
var classes string

// The directories of what Debian does not package. Each is fetched on first use.
var (
	kafkaJars     = fetched("java/jars.sh", "kafka")
	kafka3Jars    = fetched("java/jars.sh", "client-3")
	connectJars   = fetched("java/jars.sh", "connect")
	flinkJars     = fetched("java/jars.sh", "flink")
	debeziumJars  = fetched("java/jars.sh", "debezium")
	jsModules     = fetched("./modules.sh", "js")
	pythonModules = fetched("./modules.sh", "python")
	schemaModules = fetched("./modules.sh", "schemas") // with a current confluent-kafka

	registryJars    = fetched("java/jars.sh", "registry")
	schemaJSModules = fetched("./modules.sh", "schemas-js")
)

// The class paths of the Java programs. Each is compiled on first use.
var (
	agentPaths  = map[string]func() (string, error){"java-3": compiled("agent", kafka3Jars), "java-4": compiled("agent", kafkaJars)}
	toolsPath   = compiled("tools", kafkaJars)
	streamsPath = compiled("streams", kafkaJars)
	flinkPath   = compiled("flink", flinkJars)
	schemasPath = compiled("schemas", registryJars)
)

// smallJVM makes a JVM cheap to start. The tests run many, beside the nodes.
var smallJVM = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx512m"}

func fetched(script, set string) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		var stderr output
		cmd := exec.Command(script, set)
		cmd.Stderr = &stderr
		dir, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("%s %s: %w: %s", script, set, err, tail(stderr.String()))
		}
		return strings.TrimSpace(string(dir)), nil
	})
}

func compiled(program string, jars func() (string, error)) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		dir, err := jars()
		if err != nil {
			return "", err
		}
		sources, err := filepath.Glob(filepath.Join("java", program, "*.java"))
		if err != nil {
			return "", err
		}
		out := filepath.Join(classes, program+"-"+filepath.Base(dir))
		path := out + ":" + filepath.Join(dir, "*")
		args := []string{"--release", "25", "-proc:none", "-cp", path, "-d", out}
		for _, flag := range smallJVM {
			args = append(args, "-J"+flag)
		}
		if said, err := exec.Command("javac", append(args, sources...)...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("compile java/%s: %w: %s", program, err, said)
		}
		return path, nil
	})
}

// java returns the command line that runs a class. Native libraries are unpacked where TestMain
// removes them, since a killed JVM leaves them behind.
func java(classPath string, classAndArgs ...string) []string {
	return slices.Concat([]string{"java"}, smallJVM,
		[]string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Djava.io.tmpdir=" + classes, "-cp", classPath}, classAndArgs)
}

// need returns a directory or a class path, or fails the test.
func need(t testing.TB, get func() (string, error)) string {
	t.Helper()
	path, err := get()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// prepare fetches and compiles what a client needs, so that this does not count against a job's time.
func prepare(t testing.TB, client string) {
	t.Helper()
	if _, err := agentCommand(client); err != nil {
		t.Fatal(err)
	}
}

// agentCommand returns the command that runs a client as an agent.
func agentCommand(client string) (*exec.Cmd, error) {
	command := func(env string, args ...string) *exec.Cmd {
		cmd := exec.Command(args[0], args[1:]...)
		if cmd.Env = child.Environ(); env != "" {
			cmd.Env = append(cmd.Env, env)
		}
		return cmd
	}
	// The subjects of these tests are Debian's old clients, which are packaged for its Python.
	debianPython := func(file string) *exec.Cmd {
		return command("PYTHONPATH=", "/usr/bin/python3", filepath.Join("python", file))
	}
	switch client {
	case "python-kafka":
		return debianPython("python_kafka.py"), nil
	case "confluent-python":
		return debianPython("confluent.py"), nil
	case "aiokafka":
		modules, err := pythonModules()
		return command("PYTHONPATH="+modules, "python3", filepath.Join("python", "aio_kafka.py")), err
	case "kafkajs":
		modules, err := jsModules()
		return command("NODE_PATH="+modules, "node", filepath.Join("js", "kafka.js")), err
	case "java-3", "java-4":
		path, err := agentPaths[client]()
		return command("", java(path, "Agent")...), err
	}
	return command(agentEnv+"="+client, os.Args[0]), nil
}
