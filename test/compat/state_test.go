//go:build compat

package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	// backgroundKey matches the keys that nodes write at times of their own.
	backgroundKey = regexp.MustCompile(`^/\w+/default/((nodes|leader|status|status-pages|disks|shards|deleted)/|\w+-ids$|store-signs$|security(-enforced)?$)`)
	ended         = regexp.MustCompile(`"state":"(done|refused|failed|cancelled)"`)
	mirrorRequest = regexp.MustCompile(`"(promote|delete)":`)
	withUnit      = regexp.MustCompile(`":"\d+([smhd]|[KMG]iB)"`) // which the controller converts
)

// etcdChanges waits until the controller has finished what the last case began and every
// node has seen it. It returns the keys that changed, with null for a deleted one.
func (c *cluster) etcdChanges(ctx context.Context) (object, error) {
	var keys map[string]string
	err := await(ctx, "the metadata to settle", func() error {
		all, err := c.etcd.Get(ctx, "/", clientv3.WithPrefix())
		if err != nil {
			return err
		}
		keys = make(map[string]string)
		for _, kv := range all.Kvs {
			if !backgroundKey.Match(kv.Key) {
				keys[strings.TrimPrefix(string(kv.Key), "/raftsman/default/")] = string(kv.Value)
			}
		}
		if maps.Equal(keys, c.keys) {
			return nil
		}
		if err := unfinished(keys); err != nil {
			return err
		}
		return c.awaitRevision(ctx, all.Header.Revision)
	})
	changes := object{}
	name := func(key string) string {
		if strings.HasPrefix(key, "acls/") { // its ID is a hash of the value, and not random
			return key
		}
		return c.normalize(key)
	}
	for key := range c.keys {
		if _, ok := keys[key]; !ok {
			changes[name(key)] = nil
		}
	}
	for key, value := range keys {
		// Whether an assignment has to change depends on where it was placed.
		if old, existed := c.keys[key]; !existed || old != value && !strings.HasPrefix(key, "assignments/") {
			changes[name(key)], _ = c.decode(value)
		}
	}
	c.keys = keys
	return changes, err
}

// unfinished names a key on which the controller still has to act.
func unfinished(keys map[string]string) error {
	for key, value := range keys {
		done := true
		switch parts := strings.Split(key, "/"); parts[0] {
		case "ops":
			done = ended.MatchString(value)
		case "assignments":
			done = keys["topics/"+parts[1]] != ""
		case "mirrors":
			done = strings.Contains(value, `"mirror_id"`) && strings.Contains(value, `"cluster_id"`) && !mirrorRequest.MatchString(value)
		case "config":
			done = !withUnit.MatchString(value)
		case "topics":
			var topic struct{ Partitions, Placed int }
			done = json.Unmarshal([]byte(value), &topic) == nil && topic.Placed > 0 && topic.Placed == topic.Partitions
		}
		if !done {
			return fmt.Errorf("%s is still %s", key, value)
		}
	}
	return nil
}

func (c *cluster) awaitRevision(ctx context.Context, revision int64) error {
	return await(ctx, "the nodes to follow etcd", func() error {
		for id := 1; id <= c.nodes; id++ {
			var dump struct{ View struct{ Revision int64 } }
			if err := c.getJSON(ctx, id, "/cluster/view", &dump); err != nil || dump.View.Revision < revision {
				return errors.Join(err, fmt.Errorf("node %d has revision %d of %d", id, dump.View.Revision, revision))
			}
		}
		return nil
	})
}

// awaitStatus waits until the published status shows exactly the running nodes, as alive
// and in sync. It asks every node, because a client or the gateway may choose any.
func (c *cluster) awaitStatus(ctx context.Context) (err error) {
	for id := 1; id <= c.nodes && err == nil; id++ {
		err = c.awaitStatusOn(ctx, id)
	}
	return err
}

func (c *cluster) awaitStatusOn(ctx context.Context, node int) error {
	return await(ctx, "the status to settle", func() error {
		var (
			nodes []struct {
				Node  int
				Alive bool
				State string
			}
			partitions []struct {
				Topic    string
				Leader   int
				Moving   bool
				Replicas []int
				InSync   []int `json:"in_sync"`
			}
		)
		err := errors.Join(c.getJSON(ctx, node, "/nodes", &nodes), c.getJSON(ctx, node, "/partitions", &partitions))
		for _, n := range nodes {
			if n.Alive != (n.Node <= c.nodes) || n.State == "starting" || len(nodes) < c.nodes {
				return fmt.Errorf("nodes %+v", nodes)
			}
		}
		for _, p := range partitions {
			running := slices.DeleteFunc(p.Replicas, func(id int) bool { return id > c.nodes })
			if !slices.Contains(running, p.Leader) || p.Moving || len(p.InSync) != len(running) {
				return fmt.Errorf("partition %+v", p)
			}
		}
		return err
	})
}

// awaitFollowers waits until every replica has applied the records stored so far.
func (c *cluster) awaitFollowers(ctx context.Context) error {
	return await(ctx, "the followers", func() error {
		for partition, end := range c.fresh {
			for id := 1; id <= c.nodes; id++ {
				var state struct {
					Replica int   // 0 if the node has none
					End     int64 `json:"high_watermark"`
				}
				if err := c.getJSON(ctx, id, "/partition/recover?"+partition, &state); err != nil || state.Replica != 0 && state.End < end {
					return errors.Join(err, fmt.Errorf("node %d has %s up to %d of %d", id, partition, state.End, end))
				}
			}
			delete(c.fresh, partition)
		}
		return nil
	})
}

// awaitCoordinator has the topic of the groups created, which on a slow machine takes
// longer than a command waits.
func (c *cluster) awaitCoordinator(ctx context.Context, broker string) error {
	client, err := c.kafka(kgo.SeedBrokers(c.addrs[broker]))
	if err != nil {
		return err
	}
	defer client.Close()
	return await(ctx, "a group coordinator", func() error {
		_, err := kadm.NewClient(client).FetchOffsets(ctx, "billing")
		return err
	})
}

func (c *cluster) getJSON(ctx context.Context, node int, path string, v any) error {
	r, err := c.request(ctx, http.MethodGet, fmt.Sprintf("http://{http%d}%s", node, path), "")
	if err != nil {
		return err
	}
	return json.Unmarshal(r.body, v)
}

func (c *cluster) kafka(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.addrs["kafka1"]), kgo.DisableClientMetrics(), kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond })}, options...)...)
}

// newRecords waits until every partition has a leader, and returns the records that the
// last case stored, as a Kafka client reads them.
func (c *cluster) newRecords(ctx context.Context) ([]any, error) {
	client, err := c.kafka()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var topics kadm.TopicDetails
	var ends kadm.ListedOffsets
	err = await(ctx, "the end offsets", func() (err error) {
		admin := kadm.NewClient(client)
		if topics, err = admin.ListTopics(ctx); err == nil && len(topics) > 0 {
			ends, err = admin.ListEndOffsets(ctx, topics.Names()...)
		}
		return errors.Join(err, ends.Error())
	})
	records := []any{}
	for _, topic := range topics.Sorted() {
		for _, p := range slices.Sorted(maps.Keys(ends[topic.Topic])) {
			id, end := fmt.Sprint(topic.ID, p), ends[topic.Topic][p].Offset
			if err == nil && end > c.ends[id] {
				records, err = c.appendRecords(ctx, records, topic.Topic, p, c.ends[id], end)
				c.fresh[fmt.Sprintf("topic=%s&partition=%d", topic.Topic, p)] = end
			}
			c.ends[id] = end
		}
	}
	return records, err
}

// compressible is the value whose codec is compared. A client compresses a batch only if
// that makes it smaller, which for other values depends on how they were batched.
var compressible = strings.Repeat("0", 200)

func (c *cluster) appendRecords(ctx context.Context, records []any, topic string, partition int32, next, end int64) ([]any, error) {
	client, err := c.kafka(kgo.KeepControlRecords(), kgo.DisableFetchSessions(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(next)}}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for next < end {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s/%d: %w", topic, partition, err)
		}
		for r := range fetches.RecordsAll() {
			next = r.Offset + 1
			if r.Attrs.IsControl() {
				continue
			}
			text := fmt.Sprintf("%s/%d %s %s=%s", topic, partition, c.normalize(r.Timestamp.UTC().Format(time.RFC3339Nano)), showBytes(r.Key), showBytes(r.Value))
			for _, h := range r.Headers {
				text += fmt.Sprintf(" %s:%s", h.Key, showBytes(h.Value))
			}
			if string(r.Value) == compressible {
				text += fmt.Sprint(" codec ", r.Attrs.CompressionType())
			}
			records = append(records, text)
		}
	}
	return records, nil
}

func showBytes(b []byte) string {
	if b == nil {
		return "null"
	}
	return "'" + escape(string(b)) + "'"
}
