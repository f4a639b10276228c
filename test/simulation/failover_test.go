//go:build simulation

package simulation

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/torture"
)

const ms = time.Millisecond

// killed ends a node's process.
func killed(r *rig, m *member) {
	m.powerOff(rand.New(rand.NewPCG(testseed.For(r.t), 1)))
	r.net.Refuse(m.at)
	r.t.Cleanup(m.bury)
}

// TestFailoverTime checks the bounds in docs/guarantees.md.
func TestFailoverTime(t *testing.T) {
	silent := func(r *rig, m *member) { r.isolate(m, torture.Link{Cut: true}) }
	const rate = 4 << 20 // of which the log gets half, so a batch of 1 MiB takes 500 ms
	for _, c := range []struct {
		name       string
		partitions int32
		disks      torture.DiskSpeed
		lose       func(*rig, *member)
		bound      time.Duration
	}{
		{"killed", 3, torture.DiskSpeed{}, killed, time.Second},
		{"silent", 3, torture.DiskSpeed{}, silent, 1500 * ms},
		{"fsyncs of 200 ms", 3, torture.DiskSpeed{Fsync: 200 * ms}, silent, time.Second + 10*200*ms},
		{"fsyncs of 550 ms", 3, torture.DiskSpeed{Fsync: 550 * ms}, silent, time.Second + 10*550*ms},
		{"fsyncs of 1.5 s", 3, torture.DiskSpeed{Fsync: 1500 * ms}, silent, time.Second + 10*1500*ms},
		{"saturated disks", 12, torture.DiskSpeed{Rate: rate}, silent, time.Second + 10*500*ms},
		{"large packets are lost", 3, torture.DiskSpeed{}, func(r *rig, m *member) { r.isolate(m, torture.Link{MTU: 1200}) }, 10 * time.Second},
		{"its disk hangs", 3, torture.DiskSpeed{}, func(_ *rig, m *member) { m.drive.Set(torture.DiskSpeed{Hangs: true}) }, 10 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulated(t, c.partitions, func(r *rig) {
				acknowledged := r.load(0, 512<<10)
				for p := range c.partitions - 1 {
					r.load(p+1, 512<<10)
				}
				r.awaitAcknowledgement(acknowledged)
				before := r.leaders(r.nodes[0])
				r.allDisks(c.disks)
				time.Sleep(10 * time.Second)
				if after := r.leaders(r.nodes[0]); [3]int32(after) != [3]int32(before) {
					r.t.Errorf("leaders %v became %v, though no node was lost", before, after)
				}
				leader, other, _ := r.roles()
				began := time.Now()
				c.lose(r, leader)
				r.awaitReplaced(leader, other)
				took := time.Since(began)
				if r.t.Logf("replaced after %s; the bound is %s", took, c.bound); took > c.bound {
					r.t.Fail()
				}
				r.awaitAcknowledgement(acknowledged)
			})
		})
	}
}

// franz-go waits 5 s before it asks again, so the first answer must name the new leader.
func TestMetadataOutwaitsSlowElection(t *testing.T) {
	simulated(t, 1, func(r *rig) {
		r.awaitAcknowledgement(r.load(0, 32<<10))
		leader, other, _ := r.roles()
		r.allDisks(torture.DiskSpeed{Fsync: 400 * ms})
		began := time.Now()
		killed(r, leader)
		named := r.leaders(other)[0]
		if took := time.Since(began); named < 0 || named == int32(leader.at) || took < 700*ms {
			r.t.Errorf("after %s Metadata names node %d; want a successor of node %d, after an election of at least 700 ms", took, named, leader.at)
		}
	})
}

func TestMetadataDoesNotWaitWithoutQuorum(t *testing.T) {
	simulated(t, 1, func(r *rig) {
		r.awaitAcknowledgement(r.load(0, 32<<10))
		leader, follower, last := r.roles()
		began := time.Now()
		killed(r, follower)
		killed(r, leader)
		named := r.leaders(last)[0]
		if took := time.Since(began); named >= 0 || took > 300*ms {
			r.t.Errorf("after %s Metadata names node %d; want no leader within 300 ms", took, named)
		}
	})
}

// A node that leads many partitions announces them in large messages, and its pings wait behind those.
// Its connections are then replaced every second. At feature level 5 it does so even if nothing has changed.
func TestLargePacketsLostWithManyPartitions(t *testing.T) {
	const bound = 11 * time.Second
	for phase := range 5 {
		t.Run(fmt.Sprint(phase), func(t *testing.T) {
			simulatedAtLevel(t, featurelevel.Shards, 60, func(r *rig) {
				acknowledged := r.load(0, 32<<10)
				r.awaitAcknowledgement(acknowledged)
				// Simulated time: the fault begins at different points between two announcements, which are 10 s apart.
				time.Sleep(time.Duration(phase) * 2 * time.Second)
				leader, other, _ := r.roles()
				r.isolate(leader, torture.Link{MTU: 1200})
				took := r.awaitReplaced(leader, other)
				if r.t.Logf("replaced after %s; the bound is %s", took, bound); took > bound {
					r.t.Fail()
				}
			})
		})
	}
}
