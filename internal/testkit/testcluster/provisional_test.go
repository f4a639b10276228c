package testcluster

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestUnchosenFactorRises(t *testing.T) {
	t.Parallel()
	source := startSharded(t, 1)
	s := startSharded(t, 1, func(cfg *node.Config) { cfg.AutoCreateTopics = true })
	run := func(command string) string {
		t.Helper()
		var out bytes.Buffer
		mustSucceed(t, cli.Execute(t.Context(), strings.Fields(command+" --brokers "+s.Brokers()[0]), &out, io.Discard, dial.TCP(0)))
		s.Sync()
		return out.String()
	}
	awaitFactors := func(want map[string]clientutil.Factor) {
		t.Helper()
		names := slices.Collect(maps.Keys(want))
		testwait.For(t, "the replicas", func() error {
			got, err := clientutil.Factors(t.Context(), s.client, names...)
			if !maps.Equal(got, want) {
				return fmt.Errorf("%+v, %v", got, err)
			}
			topics, err := s.admin.ListTopics(t.Context(), names...)
			for name, topic := range topics {
				for _, p := range topic.Partitions {
					if len(p.ISR) != want[name].Replicas {
						return fmt.Errorf("%+v", p)
					}
				}
			}
			return err
		})
	}
	one, rising, three := clientutil.Factor{Replicas: 1}, clientutil.Factor{Replicas: 1, Provisional: true}, clientutil.Factor{Replicas: 3}

	_, err := source.admin.CreateTopic(t.Context(), 1, 1, nil, "mirrored")
	mustSucceed(t, err)
	s.copyFrom(source, `,"topics":["mirrored"]`)
	mustSucceed(t, s.client.ProduceSync(t.Context(), &kgo.Record{Topic: "automatic", Value: []byte("0")}).FirstErr())
	run("topic create created set applied put --partitions 2")
	run("topic create chosen --replication-factor 1")
	run("topic set created --partitions 12")
	run("topic set set --replication-factor 1")
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	mustSucceed(t, os.WriteFile(file, []byte("topics: [{name: applied, replication-factor: 1}, {name: declared}]"), 0o600))
	run("apply --file " + file)
	s.putKey("topics/put", `{"replication_factor":1}`)
	s.putKey("topics/created", `{"config":{"retention.ms":"30d"}}`)
	want := map[string]clientutil.Factor{
		"automatic": rising, "created": rising, "declared": rising, "mirrored": rising,
		"applied": one, "chosen": one, "put": one, "set": one,
	}
	awaitFactors(want)
	if exported := run("export"); strings.Count(exported, "replication-factor") != 4 {
		t.Errorf("only four factors were chosen:\n%s", exported)
	}
	mustSucceed(t, wantText(run("topic describe created"), "rises to 3"))

	s.Restart(2)
	s.Sync()
	run("topic create pair")
	want["pair"] = clientutil.Factor{Replicas: 2, Provisional: true}
	awaitFactors(want)

	s.Restart(3)
	for name, factor := range want {
		if factor.Provisional {
			want[name] = three
		}
	}
	awaitFactors(want)
	s.Stop(1)
	checkNumbers(t, consume(t, s.Cluster, "automatic", 1), 1)
}
