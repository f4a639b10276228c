//go:build simulation

package simulation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"runtime"
	"slices"
	"testing"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/twmb/franz-go/pkg/kadm"

	metadata "github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/simnet"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/pkg/node"
)

type traffic struct {
	fromPeers, fromEtcd, toEtcd float64 // bytes per second, for the average node
	etcdWrites                  float64 // of all nodes in the round
}

// idleRound spans two full-size probes of each connection, which are most of the idle bytes.
const idleRound = 21 * time.Second

// measureIdle counts what the nodes send and receive in one round.
func (r *rig) measureIdle() (t traffic) {
	revision := r.etcd.server.KV().Rev()
	r.net.TakeWritten()
	time.Sleep(idleRound)
	for w, bytes := range r.net.TakeWritten() {
		rate := float64(bytes) / idleRound.Seconds() / float64(len(r.nodes))
		switch {
		case w.From == etcdHost:
			t.fromEtcd += rate
		case w.To == etcdHost:
			t.toEtcd += rate
		case w.From != clientsHost && w.To != clientsHost:
			t.fromPeers += rate
		}
	}
	t.etcdWrites = float64(r.etcd.server.KV().Rev() - revision)
	return t
}

// settle waits until a whole round passes without a write to etcd, and returns that round's traffic.
func (r *rig) settle() (t traffic) {
	r.t.Helper()
	r.await("a round without writes to etcd", func() bool {
		t = r.measureIdle()
		return t.etcdWrites == 0
	})
	return t
}

func TestIdleTrafficIgnoresPartitions(t *testing.T) {
	const added = 300
	simulated(t, 12, func(r *rig) { // enough for all shards
		few := r.settle()

		r.createTopic("kept", added)
		r.createTopic("deleted", 12)
		r.awaitHealthy()
		// Neither a deletion nor a crash may leave the nodes in lasting disagreement about leaders.
		if _, err := kadm.NewClient(r.admin).DeleteTopic(r.t.Context(), "deleted"); err != nil {
			r.t.Fatal(err)
		}
		if err := errors.Join(r.nodes[0].Halt(true, rand.New(rand.NewPCG(testseed.For(r.t), 1))), r.nodes[0].Start()); err != nil {
			r.t.Fatal(err)
		}
		<-r.nodes[0].runs.node.Ready()
		r.awaitHealthy()
		time.Sleep(idleRound) // simulated time for two digests
		many := r.settle()

		// One node that repeats its leaderships adds over 2 bytes per second for each partition.
		r.t.Logf("%+v, and with %d more partitions %+v", few, added, many)
		if many.fromPeers > few.fromPeers+added || many.fromEtcd+many.toEtcd > few.fromEtcd+few.toEtcd+added {
			r.t.Error("idle traffic grows with the number of partitions")
		}
	})
}

// runInBubble is synctest.Test without the *testing.T, which a benchmark lacks.
//
//go:linkname runInBubble internal/synctest.Run
func runInBubble(func())

// BenchmarkIdle measures idle clusters with 1,000 partitions for each node, at feature level 5, where
// nodes repeat their leaderships, and then at the newest level. It reports medians of three rounds.
//
// A round has 21 simulated seconds. Bytes exclude TCP and TLS. The heap is estimated from a memory profile, and
// excludes the simulated disks and etcd. The largest size, 30 nodes, takes five CPU-minutes and up to 7 GiB of memory.
//
//	go test -tags simulation -ldflags=-checklinkname=0 -run '^$' -bench Idle -benchtime 1x -cpu 2 -timeout 0 ./test/simulation
func BenchmarkIdle(b *testing.B) {
	for _, nodes := range []int{3, 10, 30} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			dir := b.TempDir()
			runtime.GC() // see inSimulatedTime
			runtime.GC()
			runInBubble(func() { benchmarkIdle(b, dir, nodes) })
		})
	}
}

func benchmarkIdle(b *testing.B, dir string, nodes int) {
	ctx, cancel := context.WithCancel(context.Background())
	tb := &bubbleBenchmark{B: b, ctx: ctx}
	defer tb.cleanUp()
	defer cancel()
	r := newRig(tb, dir, nodes, featurelevel.Shards, func(cfg *node.Config) { cfg.Rack = "" })
	// Stopping in order would transfer each leadership many times.
	defer func() {
		for _, m := range r.nodes {
			r.net.Power(m.at, false)
			m.runs.stop()
			m.runs.node.Hurry()
		}
		for _, m := range r.nodes {
			m.bury()
		}
	}()
	r.createTopic(topic, int32(nodes)*4) // one partition for each shard
	r.awaitHealthy()
	time.Sleep(70 * time.Second) // simulated time, in which the writes that follow a cluster's start end
	r.fillShards(250)
	r.await("a healthy cluster", func() bool {
		time.Sleep(5 * time.Second) // a report is costly at this size
		leaders := r.leaders(r.nodes[0])
		return len(leaders) == nodes*1000 && !slices.Contains(leaders, -1) && len(r.health(r.nodes[0]).Findings) == 0
	})
	r.settle()
	median := func() traffic {
		rounds := []traffic{r.measureIdle(), r.measureIdle(), r.measureIdle()}
		b.Logf("%+v", rounds)
		slices.SortFunc(rounds, func(a, b traffic) int { return cmp.Compare(a.fromPeers, b.fromPeers) })
		return rounds[1]
	}
	b.ReportMetric(median().fromPeers, "level5-from-peers-B/s")
	r.put("level", metadata.Level{Level: featurelevel.Known})
	time.Sleep(time.Second)
	t := median()
	b.ReportMetric(t.fromPeers, "from-peers-B/s")
	b.ReportMetric(t.fromEtcd, "from-etcd-B/s")
	b.ReportMetric(t.toEtcd, "to-etcd-B/s")
	b.ReportMetric(t.etcdWrites, "etcd-writes")
	b.ReportMetric(nodesHeap()/float64(nodes)/(1<<20), "heap-MiB/node")
	b.ReportMetric(0, "ns/op")
}

// fillShards grows the topic from one partition in each shard to so many. It writes the keys itself and
// makes the nodes load them at once: work takes no simulated time, so the nodes would otherwise react to
// each of the controller's hundreds of transactions separately.
func (r *rig) fillShards(each int32) {
	r.net.Reset(func(w simnet.Route) bool { return w.To == etcdHost })
	var t metadata.Topic
	r.get("topics/"+topic, &t)
	for first := range t.Partitions {
		var a metadata.Assignment
		r.get(fmt.Sprint("assignments/", topic, "/", first), &a)
		shard := metadata.RaftGroup{ID: metadata.ShardID(a.Shard)}
		r.get(fmt.Sprint("shards/", a.Shard), &shard)
		for i := int32(1); i < each; i++ {
			a.Slot = shard.NextSlot
			shard.NextSlot++
			r.put(fmt.Sprint("assignments/", topic, "/", first+i*t.Partitions), a)
		}
		r.put(fmt.Sprint("shards/", a.Shard), shard)
	}
	t.Partitions, t.Placed = t.Partitions*each, t.Partitions*each
	r.put("topics/"+topic, t)
	if _, err := r.etcd.client.Compact(r.t.Context(), r.etcd.server.KV().Rev()); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) get(key string, value any) {
	resp, err := r.etcd.client.Get(r.t.Context(), keyPrefix+key)
	if err != nil || len(resp.Kvs) == 0 {
		r.t.Fatalf("cannot read %s: %v", key, err)
	}
	if err := json.Unmarshal(resp.Kvs[0].Value, value); err != nil {
		r.t.Fatal(err)
	}
}

// bubbleBenchmark keeps a benchmark's context and cleanups inside the bubble.
type bubbleBenchmark struct {
	*testing.B
	ctx      context.Context
	cleanups []func()
}

func (b *bubbleBenchmark) Context() context.Context { return b.ctx }
func (b *bubbleBenchmark) Cleanup(f func())         { b.cleanups = append(b.cleanups, f) }

func (b *bubbleBenchmark) cleanUp() {
	for _, f := range slices.Backward(b.cleanups) {
		f()
	}
}

// nodesHeap estimates the live heap from the memory profile, without the simulated disks and etcd.
func nodesHeap() (bytes float64) {
	runtime.GC()
	runtime.GC()
	var records []runtime.MemProfileRecord
	for n, ok := 0, false; !ok; {
		records = make([]runtime.MemProfileRecord, n+100)
		n, ok = runtime.MemProfile(records, false)
	}
	foreign := regexp.MustCompile(`storage/vfs\.\(\*[Mm]em|etcd/server|bbolt`)
	for _, rec := range records {
		if rec.InUseObjects() == 0 || slices.ContainsFunc(rec.Stack(), func(pc uintptr) bool { return foreign.MatchString(runtime.FuncForPC(pc - 1).Name()) }) {
			continue
		}
		size := float64(rec.InUseBytes()) / float64(rec.InUseObjects())
		bytes += float64(rec.InUseBytes()) / (1 - math.Exp(-size/float64(runtime.MemProfileRate))) // undoes the sampling
	}
	return bytes
}
