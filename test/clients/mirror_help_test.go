package clients

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// longWait allows for JVMs that start on a busy machine.
const longWait = 3 * time.Minute

// eventually is waitFor for conditions that are expensive to check.
func eventually(t testing.TB, what string, cond func() error) {
	t.Helper()
	waitFor(t, what, longWait, func() error {
		err := cond()
		if err != nil {
			pass(t, 500*time.Millisecond)
		}
		return err
	})
}

// equal compares two values as they print.
func equal(what string, got, want any) error {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Errorf("%s is %v, want %v", what, got, want)
	}
	return nil
}

// repeat calls step four times a second until stop, which waits for the last call.
func repeat(t testing.TB, step func() error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
			if err := step(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	t.Cleanup(wg.Wait)
	return func() { cancel(); wg.Wait() }
}

// newTopic creates a topic with the default replication factor, and settings of the form NAME=VALUE.
func (c *cluster) newTopic(topic string, partitions int32, settings ...string) {
	c.t.Helper()
	config := map[string]*string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		config[name] = &value
	}
	_, err := c.adm.CreateTopic(c.t.Context(), partitions, -1, config, topic)
	check(c.t, err)
	c.ends(topic)
}

// produce writes n records with unique keys. It uses a new client, which remembers no earlier topic of that name.
func (c *cluster) produce(topic string, partition int32, n int) {
	c.t.Helper()
	cl, err := kgo.NewClient(append(ownOptions(c.Kafka), kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(longWait))...)
	check(c.t, err)
	defer cl.Close()
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, time.Now().UnixNano(), i), Value: []byte("v")})
	}
	check(c.t, cl.ProduceSync(c.t.Context(), records...).FirstErr())
}

// ends returns the high watermarks by TOPIC/PARTITION.
func (c *cluster) ends(topics ...string) map[string]int64 {
	c.t.Helper()
	var listed kadm.ListedOffsets
	eventually(c.t, fmt.Sprint("the ends of ", topics), func() (err error) {
		listed, err = c.adm.ListEndOffsets(c.t.Context(), topics...)
		return errors.Join(err, listed.Error(), equal("the number of topics", len(listed), len(topics)))
	})
	ends := map[string]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[fmt.Sprint(o.Topic, "/", o.Partition)] = o.Offset })
	return ends
}

// contents describes each record that a reader of a topic gets, by partition and offset.
func (c *cluster) contents(topic string, level kgo.IsolationLevel) (lines []string) {
	c.t.Helper()
	for _, r := range readStable(c.t, c.Kafka, topic, kgo.FetchIsolationLevel(level)) {
		lines = append(lines, fmt.Sprintf("%d/%09d %q=%q null=%t %q at %d (type %d) by %d",
			r.Partition, r.Offset, r.Key, r.Value, r.Value == nil, r.Headers, r.Timestamp.UnixMilli(), r.Attrs.TimestampType(), r.ProducerID))
	}
	slices.Sort(lines)
	return lines
}

func sameContents(got, want []string) error {
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("record %d of %d is %s, want %s of %d", i, len(got), got[i], want[i], len(want))
		}
	}
	return equal("the number of records", len(got), len(want))
}

// A link is a mirror with its two clusters.
type link struct {
	t        *testing.T
	name     string
	from, to *cluster
}

// compare waits until the copy of an idle topic is complete, and compares it at both isolation levels.
func (l link) compare(topic string) error {
	l.t.Helper()
	eventually(l.t, "the copy of "+topic, func() error { return equal("the end", l.to.ends(topic), l.from.ends(topic)) })
	for _, level := range []kgo.IsolationLevel{kgo.ReadCommitted(), kgo.ReadUncommitted()} {
		if err := sameContents(l.to.contents(topic, level), l.from.contents(topic, level)); err != nil {
			return fmt.Errorf("%s at isolation level %v: %w", topic, level, err)
		}
	}
	return nil
}

// await waits for a condition on the output of raftsman mirror status.
func (l link) await(what string, cond func(report.Mirror) bool) {
	l.t.Helper()
	eventually(l.t, what, func() error {
		var status report.Mirror
		out, err := l.to.shell("raftsman mirror status -o json " + l.name)
		if json.Unmarshal([]byte(out), &status) == nil && cond(status) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("the status is %s", strings.Join(strings.Fields(out), " ")))
	})
}

func (l link) awaitGroup(name string, state report.GroupState) {
	l.t.Helper()
	l.await(fmt.Sprint("group ", name, " to be ", state), func(m report.Mirror) bool {
		return slices.ContainsFunc(m.Groups, func(g report.Group) bool { return g.Name == name && g.State == state })
	})
}

func (l link) awaitHalt(topic, reason string) {
	l.t.Helper()
	l.await(topic+" to halt", func(m report.Mirror) bool {
		return slices.ContainsFunc(m.Topics, func(t report.Topic) bool {
			return t.Name == topic && t.Lag == nil && len(t.Partitions) > 0 &&
				t.Partitions[0].State == report.Halted && strings.Contains(t.Partitions[0].Reason, reason)
		})
	})
}

func caughtUp(m report.Mirror) bool { return len(m.Topics) > 0 && m.Lag != nil && *m.Lag == 0 }

func allPaused(m report.Mirror) bool {
	return m.States[report.Paused] > 0 && m.States[report.Copying]+m.States[report.Starting]+m.States[report.Stalled] == 0
}
