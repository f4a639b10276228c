package testcluster

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// A single node is one node, whatever its id, and takes the topics that Kafka takes.
func TestDefinitionsFromKafka(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, func(cfg *node.Config) { cfg.NodeID = 100 })
	adm, ctx := c.admin(t), t.Context()
	_, err := adm.CreateTopic(ctx, 1, -1, map[string]*string{
		"cleanup.policy": text(" compact "), "max.message.bytes": text("104857600"), "message.format.version": text("2.8-IV1"),
		"message.downconversion.enable": text("true"), "message.timestamp.difference.max.ms": text("9223372036854775807"),
		"message.timestamp.type": text("CreateTime "), "max.decompressed.message.bytes": text("1000000"), "min.insync.replicas": text("2"),
	}, "a.b")
	if err != nil {
		t.Fatal(err)
	}
	if got := configOf(t, adm, "a.b", "cleanup.policy"); got.MaybeValue() != "compact" {
		t.Errorf("cleanup.policy is %q", got.MaybeValue())
	}
	if _, err := adm.CreateTopic(ctx, 1, 7, map[string]*string{"no.such": text("1")}, "a.b"); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("the same name with a bad definition: %v", err)
	}
	if _, err := adm.CreateTopic(ctx, 1, -1, nil, "a_b"); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("a name that collides: %v", err)
	}
	if made, err := adm.ValidateCreateTopics(ctx, 1, -1, nil, "a_b"); err != nil || !errors.Is(made["a_b"].Err, kerr.InvalidTopicException) {
		t.Errorf("a name that would collide: %+v, %v", made, err)
	}
	var found kadm.FindCoordinatorResponse
	testwait.True(t, "the offsets topic to get a leader", func() bool {
		found = adm.FindGroupCoordinators(ctx, "g")["g"]
		return !errors.Is(found.Err, kerr.CoordinatorNotAvailable)
	})
	if found.Err != nil || found.NodeID != 100 {
		t.Errorf("the coordinator: %+v", found)
	}
}

func TestConfiguredIDCollidesWithAssignedOne(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, func(cfg *node.Config) { cfg.NodeID = 0 })
	c.Member(1).cfg.NodeID = 1
	dir := filepath.Join(t.TempDir(), "second")
	if err := c.second(t, 1, dir); err == nil || !strings.Contains(err.Error(), "got that id from etcd") || !strings.Contains(err.Error(), "2 is free") {
		t.Errorf("%v", err)
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "identity.json")); len(files) > 0 {
		t.Error("the directory has taken the id, and refuses another")
	}
}

// What operators write into etcd is not read as zero where a field is misspelt or missing.
func TestTyposInEtcd(t *testing.T) {
	t.Parallel()
	c := numbered(t, 1, nil)
	m, etcd := c.metadata(t), c.Etcd.Client(t)
	put := func(key, value string) {
		t.Helper()
		if _, err := etcd.Put(t.Context(), m.store.Keys().Base()+key, value); err != nil {
			t.Fatal(err)
		}
	}
	for id, op := range map[string][2]string{
		"typo":    {`{"kind":"transfer","topic":"numbers","partiton":2,"node":1}`, `unknown field "partiton"`},
		"missing": {`{"kind":"transfer","topic":"numbers","node":1}`, `needs "partition"`},
	} {
		put("ops/"+id, op[0])
		got := m.await("the operation's end", func(v *cluster.View) bool { return v.Ops[id].State.Final() }).Ops[id]
		if got.State != cluster.OpRefused || !strings.Contains(got.Reason, op[1]) {
			t.Errorf("%s: %+v", op[0], got)
		}
	}
	topic := m.store.View().Topics.Get("numbers")
	put("config/rebalance", `{"paused":true}`)
	for _, bad := range [][3]string{
		{"config/rebalance", `{"pause":false}`, `unknown field "pause"`},
		{"config/rebalance", `{"enabled":false}`, `missing field "paused"`},
		{"config/brokers/default", `{"log.retention.ms":"-1"}`, `unknown field "log.retention.ms"`},
		{"topics/numbers", `{"topic_id":"` + topic.ID + `","partitions":3,"replication_factor":1,"configs":{}}`, `unknown field "configs"`},
	} {
		put(bad[0], bad[1])
		c.awaitFinding(t, 1, "keys-broken", bad[2])
	}
	v := m.await("the topic's key", func(v *cluster.View) bool { return v.Broken["topics/numbers"] != "" })
	if !v.Rebalance.Paused || v.Topics.Get("numbers").Partitions != 1 {
		t.Errorf("the last good values are not in use: %+v, %+v", v.Rebalance, v.Topics.Get("numbers"))
	}
	if err := set(t.Context(), kadm.NewClient(c.Client()), "numbers", "retention.ms", "5"); err == nil || !strings.Contains(err.Error(), `"configs"`) {
		t.Errorf("altering the topic: %v", err)
	}
	put("config/brokers/default", `{"config":{"log.retenton.ms":"-1"}}`)
	c.awaitFinding(t, 1, "config-invalid", "log.retenton.ms")
}
