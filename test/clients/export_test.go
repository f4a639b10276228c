package clients

import (
	"bytes"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestExportFromKafka applies the export of an Apache Kafka to raftsman.
func TestExportFromKafka(t *testing.T) {
	onlyWithAll(t)
	kafka := startBrokers(t, "\nlog.retention.hours=720\nauto.create.topics.enable=false\nauthorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n")
	ctx := t.Context()
	_, err := kafka.adm.CreateTopic(ctx, 3, 1, map[string]*string{"retention.ms": new("86400000"), "unclean.leader.election.enable": new("true")}, "orders")
	check(t, err)
	altered, err := kafka.adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "max.connections", Value: new("100")}, {Name: "message.max.bytes", Value: new("2000000")}})
	check(t, err, altered[0].Err)
	created, err := kafka.adm.CreateACLs(ctx, kadm.NewACLs().Allow("User:al").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	check(t, err, created[0].Err)

	var file, warnings bytes.Buffer
	eventually(t, "an export with the last change", func() error {
		file.Reset()
		warnings.Reset()
		export := exec.CommandContext(ctx, harness.Binary(t, "raftsman"), "export", "--brokers", kafka.Kafka[0])
		export.Env, export.Stdout, export.Stderr = child.Environ(), &file, &warnings
		if err := export.Run(); err != nil || strings.Contains(file.String(), "User:al") {
			return err
		}
		return errors.New("the ACL is missing")
	})
	t.Log(&file, &warnings)
	for _, want := range []string{
		"auto.create.topics.enable=false of broker 1",
		"max.connections=100 of the cluster", "unclean.leader.election.enable=true of topic orders",
	} {
		if !strings.Contains(warnings.String(), want) {
			t.Errorf("no warning names %s", want)
		}
	}
	// The operator deletes this entry once Kafka's super users have their rights.
	reviewed, found := strings.CutPrefix(file.String(), "open-access:\n  - super-users\n")
	if !found {
		t.Error("the export does not begin with the super users")
	}
	s := startSecured(t)
	s.command(reviewed, "apply", "--file", "-")
	again := mustRun(t, []string{"RAFTSMAN_PROFILE_FILE=" + filepath.Join(s.Dir, "client", "profile.yaml")}, nil, harness.Binary(t, "raftsman"), "export")
	for _, want := range []string{"name: orders", "retention.ms: 1d", "log.retention.ms: 30d", "message.max.bytes: 2", "allow: User:al"} {
		if !bytes.Contains(again, []byte(want)) {
			t.Errorf("raftsman lacks %q:\n%s", want, again)
		}
	}
}
