package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/filekind"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestAFileOfTheWrongKindIsCalledThat(t *testing.T) {
	clitest.ClearEnv(t)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	dead := clitest.DeadAddr(t)
	readers := map[string]string{
		"config check --config ":                     "a node's configuration file",
		"apply -b " + dead + " -f ":                  "a file for raftsman apply",
		"topic list -b " + dead + " --profile-file ": "a profile",
		"profile create p --from-file ":              "a profile",
		"profile import p ":                          "a Kafka client's properties file",
	}
	f := func(content, kind, remedy string) {
		t.Helper()
		file := saved(t, content)
		for line, wanted := range readers {
			if kind == wanted || strings.Contains(kind, "NAME=VALUE") && strings.Contains(line, "import") {
				continue
			}
			_, err := execute(t, strings.Fields(line+file)...)
			if exitcode.Of(err) != exitcode.Usage || !strings.Contains(err.Error(), "it is "+kind+", not "+wanted) ||
				!strings.Contains(err.Error(), remedy) || strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%s with %s: got %v", line, kind, err)
			}
		}
	}
	f("# Identity\nnode.id=1\n\n# Storage\nlog.dirs=/var/lib/kafka\n", "a Kafka broker's properties file", "cluster config set")
	f(inUTF16("! a client\r\nbootstrap.servers = k:9092\r\nsasl.password=s3cret: x\r\n"), "a Kafka client's properties file", "profile import")
	f("export PASSWORD=s3cret\n", "a properties or environment file with NAME=VALUE lines", "YAML")
	f("---\napiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\n---\nkind: KafkaUser\n", "a Strimzi manifest", "raftsman export")
	f(`{"apiVersion": "v1", "kind": "Secret", "data": {"a": "s3cret"}}`, "a Kubernetes manifest", "kubectl")
	f("services:\n  kafka: {image: apache/kafka}\n", "a Docker Compose file", "docker compose")
	f("-----BEGIN PRIVATE KEY-----\ns3cret==\n-----END PRIVATE KEY-----\n", "a PEM file with a certificate or a key", "tls-ca")
	f("cluster: prod\ndata_dir: /data\netcd-endpoints: e:2379\n", "a node's configuration file", "serve --config")
	f("brokers: k:9092\nuser: a\npassword: s3cret\n", "a profile", "--profile-file")
	f("cluster:\n  config: {}\ntopics:\n  - name: t\n", "a file for raftsman apply", "apply -f")
}

func TestAFileOfTheRightKindIsNotMistaken(t *testing.T) {
	serve, _, _ := newRoot().Find([]string{"serve"})
	serve.Flags().VisitAll(func(f *pflag.Flag) {
		expect.NoError(t, filekind.NodeConfig.Check([]byte(f.Name+": a=b\n")), filekind.NodeConfig.Check([]byte(f.Name+":\n")))
	})
	expect.NoError(t,
		filekind.NodeConfig.Check([]byte("# log.dirs=/data\nkafka-listener: [\na=b]\n")),
		filekind.NodeConfig.Check([]byte("rack: a\nbrokers: k:9092\n")),
		filekind.Apply.Check([]byte("cluster:\n")),
		filekind.Apply.Check([]byte("# from kafka.strimzi.io/v1\ntopics: []\n")))
}
