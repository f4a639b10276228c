//go:build simulation

package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	metadata "github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/internal/torture"
	"github.com/raftsman/raftsman/pkg/node"
)

const (
	topic     = "t"
	keyPrefix = "/raftsman/" + clusterName + "/"
)

// rig is a cluster with one topic, for a test that brings about one fault.
type rig struct {
	*cluster
	t     testing.TB
	admin *kgo.Client
}

// simulated runs a test on three nodes in simulated time, where a duration is the same on every machine.
func simulated(t *testing.T, partitions int32, test func(*rig), tunes ...func(*node.Config)) {
	simulatedAtLevel(t, featurelevel.Known, partitions, test, tunes...)
}

func simulatedAtLevel(t *testing.T, level int, partitions int32, test func(*rig), tunes ...func(*node.Config)) {
	dir := t.TempDir()
	inSimulatedTime(t, func(t *testing.T) {
		r := newRig(t, dir, 3, level, func(cfg *node.Config) {
			// The tiny files of a schedule would cost several fsyncs for every batch.
			cfg.WAL, cfg.SegmentBytes = node.WAL{FileSize: 16 << 20, SizeLimit: 256 << 20}, 64<<20
			for _, tune := range tunes {
				tune(cfg)
			}
		})
		r.createTopic(topic, partitions)
		r.awaitHealthy()
		test(r)
	})
}

// newRig starts a cluster at a feature level, in the caller's bubble.
func newRig(t testing.TB, dir string, nodes, level int, tune func(*node.Config)) *rig {
	c, err := start(0, 1, testseed.For(t), dir, tune)
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{cluster: c, t: t}
	t.Cleanup(func() {
		r.heal()
		if err := c.close(); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Minute) // so that goroutines end which wait for a timer
	})
	if level < featurelevel.Known {
		r.put("meta", metadata.Meta{ClusterID: "00000000-0000-4000-8000-000000000001", Epoch: 1, Format: metadata.FormatVersion, Created: time.Now()})
		r.put("level", metadata.Level{Level: level})
	}
	for i := range nodes {
		if _, err := c.Add(fmt.Sprint("r", i+1), 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range c.nodes {
		<-m.runs.node.Ready()
	}
	r.admin = r.client()
	return r
}

// put writes one of the cluster's keys in etcd.
func (r *rig) put(key string, value any) {
	encoded, err := metadata.Encode(value)
	if err == nil {
		_, err = r.etcd.client.Put(r.t.Context(), keyPrefix+key, string(encoded))
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) createTopic(name string, partitions int32) {
	r.await("the topic", func() bool {
		_, err := kadm.NewClient(r.admin).CreateTopic(r.t.Context(), partitions, 3, nil, name)
		return err == nil
	})
}

func (r *rig) heal() {
	for i, a := range r.nodes {
		a.drive.Set(torture.DiskSpeed{})
		for _, b := range r.nodes[:i] {
			r.SetLink(a, b, torture.Link{})
		}
	}
}

func (r *rig) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return r.net.Dial(ctx, clientsHost, addr)
}

func (r *rig) client(opts ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, m := range r.nodes {
		seeds = append(seeds, m.at.Addr(9092).String())
	}
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seeds...), kgo.Dialer(r.dial), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableClientMetrics())...)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(client.Close)
	return client
}

// await returns how long it took until a condition held.
func (r *rig) await(what string, holds func() bool) time.Duration {
	r.t.Helper()
	began := time.Now()
	testwait.Within(2*time.Minute).True(r.t, what, holds)
	return time.Since(began)
}

// leaders are the partitions' leaders as a node tells them to clients; -1 for none.
func (r *rig) leaders(via *member) (ids []int32) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(topic)}}
	resp, err := req.RequestWith(r.t.Context(), r.admin.Broker(int(via.at)))
	if err != nil {
		r.t.Fatal(err)
	}
	for _, p := range resp.Topics[0].Partitions {
		ids = append(ids, p.Leader)
	}
	return ids
}

// roles returns the leader of partition 0 and its followers.
func (r *rig) roles() (leader, a, b *member) {
	i := int(r.leaders(r.nodes[0])[0]) - 1
	return r.nodes[i], r.nodes[(i+1)%3], r.nodes[(i+2)%3]
}

// awaitReplaced returns how long it took until all partitions had leaders on other nodes.
func (r *rig) awaitReplaced(old, via *member) time.Duration {
	r.t.Helper()
	return r.await("leaders on other nodes", func() bool {
		return !slices.ContainsFunc(r.leaders(via), func(id int32) bool { return id < 0 || id == int32(old.at) })
	})
}

// load has a producer keep so many bytes in flight to a partition, until the test ends. The
// channel gets a value for each acknowledgement while somebody waits.
func (r *rig) load(partition int32, inFlight int) <-chan struct{} {
	const size = 32 << 10
	client, acknowledged := r.client(kgo.MaxBufferedBytes(inFlight), kgo.ProducerBatchMaxBytes(256<<10)), make(chan struct{})
	go func() {
		for ctx := r.t.Context(); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			client.Produce(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: make([]byte, size)}, func(_ *kgo.Record, err error) {
				if err == nil {
					select {
					case acknowledged <- struct{}{}:
					default:
					}
				}
			})
		}
	}()
	return acknowledged
}

func (r *rig) awaitAcknowledgement(acknowledged <-chan struct{}) {
	r.t.Helper()
	select {
	case <-acknowledged:
	case <-time.After(time.Minute):
		r.t.Fatal("no record is acknowledged")
	}
}

func (r *rig) health(via *member) (report health.Report) {
	transport := &http.Transport{DialContext: r.dial, DisableKeepAlives: true}
	resp, err := (&http.Client{Transport: transport}).Get("http://" + via.at.Addr(8080).String() + "/health.json")
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&report); err != nil {
		r.t.Fatal(err)
	}
	return report
}

func (r *rig) awaitHealthy() {
	r.t.Helper()
	for _, m := range r.nodes {
		r.await("a healthy cluster", func() bool { return len(r.health(m).Findings) == 0 })
	}
}

func (r *rig) isolate(m *member, l torture.Link) {
	for _, other := range r.nodes {
		if other != m {
			r.SetLink(m, other, l)
		}
	}
}

func (r *rig) allDisks(d torture.DiskSpeed) {
	for _, m := range r.nodes {
		m.drive.Set(d)
	}
}
