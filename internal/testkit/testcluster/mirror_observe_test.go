package testcluster

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestOperatorSeesMirror(t *testing.T) {
	t.Parallel()
	const base = "/raftsman/test/"
	from, c := Start(t, 1, nil), Start(t, 3, nil)
	source, local, etcd := from.Client(), c.Client(), c.Etcd.Client(t)
	put := func(key, value string) {
		_, err := etcd.Put(t.Context(), base+key, value)
		mustSucceed(t, err)
	}
	write := func(client *kgo.Client, topic string) error {
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr()
	}
	create := func(client *kgo.Client, topic string) {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, -1, nil, topic)
		mustSucceed(t, err)
		mustSucceed(t, write(client, topic))
	}
	remove := func(client *kgo.Client, topic string) {
		_, err := kadm.NewClient(client).DeleteTopic(t.Context(), topic)
		mustSucceed(t, err)
	}
	awaitMetric := func(series string, want float64) { // the highest of the nodes; -1 is absent
		t.Helper()
		series = "raftsman_mirror_" + series
		testwait.True(t, series, func() bool {
			return max(c.metric(t, 1, series), c.metric(t, 2, series), c.metric(t, 3, series)) == want
		})
	}
	everyNodeFinds := func(kind, words string) {
		t.Helper()
		for id := range c.nodes {
			c.awaitFinding(t, id, kind, words)
		}
	}
	const lag = `lag_offsets{mirror="east",phase="following"}`

	create(source, "orders")
	create(source, "taken")
	create(local, "taken")
	put("mirrors/east", `{"from":["`+from.Brokers()[0]+`"]}`)
	everyNodeFinds("mirror-incomplete", "taken")
	awaitMetric(`errors{mirror="east"}`, 1)
	awaitMetric(lag, 0)
	if topics := c.read(t, 2, "/api/dashboard/topics"); strings.Count(topics, `"mirror_state":"mirrored"`) != 1 {
		t.Errorf("want one marked topic in the console, got %s", topics)
	}

	t.Log("A halt is reported without etcd, and does not hold up a restart.")
	c.Etcd.Cut()
	remove(source, "orders")
	everyNodeFinds("mirror-halted", "orders/0: the topic was deleted at the source")
	awaitMetric(`partitions{mirror="east",state="halted"}`, 1)
	awaitMetric(lag, -1)
	c.Etcd.Mend(t)
	c.Stop(3)
	c.Restart(3)
	for _, path := range []string{"/readyz", "/startupz", "/nodes/1/may-stop"} {
		testwait.True(t, path, func() bool {
			status, _ := c.probe(t, 3, path)
			return status == http.StatusOK
		})
	}

	t.Log("A topic's key loses its mirror.")
	stored, err := etcd.Get(t.Context(), base+"topics/orders")
	mustSucceed(t, err)
	var topic cluster.Topic
	mustSucceed(t, json.Unmarshal(stored.Kvs[0].Value, &topic))
	putTopic := func(state cluster.MirrorTopicState) {
		topic.Mirror = cluster.TopicMirror{State: state}
		value, err := json.Marshal(topic)
		mustSucceed(t, err)
		put("topics/orders", string(value))
	}
	c.stopAll()
	putTopic("")
	for id, m := range c.nodes { // a node that remembers the field would restore it
		mustSucceed(t, os.Remove(filepath.Join(m.cfg.DataDir, "view.json")))
		c.launch(id)
	}
	for id := range c.nodes {
		c.waitReady(id)
	}
	everyNodeFinds("mirror-orphaned", base+"topics/orders")
	putTopic(cluster.TopicPromoted)
	testwait.For(t, "the topic to be writable", func() error { return write(local, "orders") })

	t.Log("The source is written to after a promotion.")
	remove(local, "taken")
	awaitMetric(lag, 0)
	put("mirrors/east", `{"promote":{"force":true}}`)
	awaitMetric(`partitions{mirror="east",state="promoted"}`, 1)
	mustSucceed(t, write(source, "taken"))
	everyNodeFinds("mirror-late-records", "1 offset")
	put("mirrors/east", `{"delete":true}`)
	testwait.True(t, "the findings to clear", func() bool { return !strings.Contains(c.read(t, 1, "/health.json"), `"mirror-`) })
	awaitMetric(`copied_bytes_total{mirror="east"}`, -1)
}
