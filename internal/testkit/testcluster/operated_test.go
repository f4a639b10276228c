package testcluster

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

const keyRoot = "/raftsman/test/"

// operated is a cluster as its operator sees it: through the command line, etcd and the logs.
type operated struct {
	*Cluster
	t    *testing.T
	etcd *clientv3.Client
	logs []heard // of node i+1

	requested map[string]bool // the topics that refusal has asked for
}

func startOperated(t *testing.T, nodes int, tunes ...func(*node.Config)) *operated {
	t.Helper()
	o := &operated{t: t, logs: make([]heard, nodes), requested: make(map[string]bool)}
	o.Cluster = Start(t, nodes, func(cfg *node.Config) {
		cfg.Logger, cfg.AutoCreateTopics = slog.New(slog.NewTextHandler(&o.logs[cfg.NodeID-1], nil)), false
		for _, tune := range tunes {
			tune(cfg)
		}
	})
	o.etcd = o.Etcd.Client(t)
	return o
}

func (o *operated) createTopic(topic string, partitions int32) {
	o.t.Helper()
	admin := o.admin(o.t)
	_, err := admin.CreateTopic(o.t.Context(), partitions, int16(min(3, len(o.nodes))), nil, topic)
	mustSucceed(o.t, err)
	testwait.True(o.t, "the leaders of "+topic, func() bool { return !slices.Contains(o.leaders(admin, topic, partitions), -1) })
}

func containsAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// try runs a command against a node. It returns the standard output, and an error unless the
// command has the exit code and prints all of the texts.
func (o *operated) try(id int32, command string, code int, texts ...string) (string, error) {
	var stdout, stderr strings.Builder
	err := cli.Execute(o.t.Context(), append(strings.Fields(command), "--http", o.HTTP[id-1]), &stdout, &stderr, dial.TCP(0))
	if all := fmt.Sprint(stdout.String(), stderr.String(), err); exitcode.Of(err) != code || !containsAll(all, texts...) {
		return "", fmt.Errorf("%s: exit code %d, want %d and %q:\n%s", command, exitcode.Of(err), code, texts, all)
	}
	return stdout.String(), nil
}

// run is try that fails the test.
func (o *operated) run(id int32, command string, code int, texts ...string) string {
	o.t.Helper()
	out, err := o.try(id, command, code, texts...)
	mustSucceed(o.t, err)
	return out
}

// await repeats try until it succeeds.
func (o *operated) await(id int32, command string, code int, texts ...string) {
	o.t.Helper()
	testwait.For(o.t, command, func() error {
		_, err := o.try(id, command, code, texts...)
		return err
	})
}

// logged returns the lines of a node's log that contain all of the texts.
func (o *operated) logged(id int32, texts ...string) []string {
	return slices.DeleteFunc(o.logs[id-1].lines(texts[0]), func(line string) bool { return !containsAll(line, texts...) })
}

func (o *operated) forgetLogs() {
	for i := range o.logs {
		o.logs[i].mu.Lock()
		o.logs[i].text.Reset()
		o.logs[i].mu.Unlock()
	}
}

// list returns the keys with a prefix, the oldest first.
func (o *operated) list(prefix string) *clientv3.GetResponse {
	o.t.Helper()
	resp, err := o.etcd.Get(o.t.Context(), keyRoot+prefix, clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))
	mustSucceed(o.t, err)
	return resp
}

// values returns the value of each key that has one of the prefixes.
func (o *operated) values(prefixes ...string) map[string]string {
	o.t.Helper()
	values := make(map[string]string)
	for _, prefix := range prefixes {
		for _, kv := range o.list(prefix).Kvs {
			values[strings.TrimPrefix(string(kv.Key), keyRoot)] = string(kv.Value)
		}
	}
	return values
}

func (o *operated) put(key, value string) {
	o.t.Helper()
	_, err := o.etcd.Put(o.t.Context(), keyRoot+key, value)
	mustSucceed(o.t, err)
}

func (o *operated) delete(key string) {
	o.t.Helper()
	_, err := o.etcd.Delete(o.t.Context(), keyRoot+key)
	mustSucceed(o.t, err)
}
