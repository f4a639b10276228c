package testcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// startRoomy starts nodes with disks of 1 GiB, whose balancer is paused.
func startRoomy(t *testing.T, nodes int, tune func(*node.Config)) (u unequal) {
	for range nodes {
		disk := vfs.NewMem()
		disk.SetCapacity(1 << 30)
		u.disks = append(u.disks, disk)
	}
	u.sharded = startSharded(t, nodes, tune, func(cfg *node.Config) {
		cfg.FS = u.disks[cfg.NodeID-1]
		cfg.MinFreeDisk = unequalMinFree
		cfg.SegmentBytes = 256 << 10
		cfg.MessageMaxBytes = 256 << 10
		cfg.WAL = node.WAL{FileSize: 1 << 20, SizeLimit: 8 << 20}
	})
	u.putKey("config/rebalance", `{"paused":true}`)
	return u
}

// leaveRoom shrinks a disk until so many bytes are free above --min-free-disk.
func (u unequal) leaveRoom(id int32, bytes int64) {
	disk := u.disks[id-1]
	disk.SetCapacity(disk.Used() + unequalMinFree + bytes)
}

// awaitRest waits until segments are written and logs have released their files, which changes the room by megabytes.
func (u unequal) awaitRest(t *testing.T) {
	var used int64
	var changed time.Time
	testwait.True(t, "the disks to come to rest", func() bool {
		var now int64
		for _, disk := range u.disks {
			now += disk.Used()
		}
		if now != used {
			used, changed = now, time.Now()
		}
		return time.Since(changed) > 2*time.Second
	})
}

// awaitReports waits until etcd has the nodes' room, and at least so many bytes of the topic "events".
func (u unequal) awaitReports(m metadata, room, bytes int64) {
	m.await("the sizes", func(v *cluster.View) bool {
		var reported int64
		for id, n := range v.Nodes {
			if n.Room > 2*room || n.Capacity-n.Room < bytes/2 {
				return false
			}
			for _, size := range v.Status[id].Bytes["events"] {
				reported += size
			}
		}
		return reported >= bytes*9/10
	})
}

func TestRepairsLeaveRoomForProducers(t *testing.T) {
	t.Parallel()
	const partitions, records, room = 12, 2000, 6 << 20
	for _, event := range []string{"death", "decommission"} {
		t.Run(event, func(t *testing.T) {
			u := startRoomy(t, 4, func(cfg *node.Config) { cfg.ReplicaRebuildDelay = 5 * time.Second })
			m := u.metadata(t)
			u.create("events", partitions)
			for range 10 {
				u.write("events", records/10)
			}
			u.awaitRest(t)
			for id := range int32(4) {
				u.leaveRoom(id+1, room)
			}
			u.awaitReports(m, room, partitions*records*1000)

			if event == "death" {
				u.Stop(4)
			} else {
				u.putKey("ops/d", `{"kind":"decommission","node":4}`)
				op := m.await("the start", func(v *cluster.View) bool { return v.Ops["d"].State == cluster.OpRunning }).Ops["d"]
				if !strings.Contains(op.Reason, "cannot finish") || op.Progress.EstimateSeconds != 0 {
					t.Errorf("it starts with %q and %+v", op.Reason, op.Progress)
				}
			}
			u.awaitFinding(t, 1, "space-missing", "MiB of disk space is missing")
			u.write("events", room/3/partitions/1000)
			if shards := u.keys("shards/"); len(shards) != 4 {
				t.Errorf("there are %d shards", len(shards))
			}

			for _, disk := range u.disks {
				disk.SetCapacity(1 << 30)
			}
			for id := range int32(3) {
				u.inSync("events", id+1)
			}
			if event == "decommission" {
				m.await("the end", func(v *cluster.View) bool { return v.Ops["d"].State == cluster.OpDone })
			}
		})
	}
}

// The log of a node that has taken no records is small, and grows once it has replicas.
func TestMovesLeaveRoomForTheLog(t *testing.T) {
	t.Parallel()
	const records, room = 3000, 6 << 20
	u := startRoomy(t, 4, func(*node.Config) {})
	m := u.metadata(t)
	u.create("events", 1)
	for range 15 {
		u.write("events", records/15)
	}
	nodes := cluster.NodesOf(u.assignment("events", 0).Replicas)
	to := 1 + 2 + 3 + 4 - nodes[0] - nodes[1] - nodes[2]
	u.leaveRoom(to, room)
	m.await("the sizes", func(v *cluster.View) bool {
		reportsSize := func(id int32) bool { return v.Status[id].Bytes["events"][0] > records*900 }
		return v.Nodes[to].Capacity < 2*room && slices.ContainsFunc(nodes, reportsSize)
	})

	u.putKey("ops/m", fmt.Sprintf(`{"kind":"move","topic":"events","partition":0,"replicas":[%d,%d,%d]}`, nodes[0], nodes[1], to))
	op := m.await("the verdict", func(v *cluster.View) bool {
		return v.Ops["m"].State == cluster.OpRefused || v.Ops["m"].State == cluster.OpDone
	}).Ops["m"]
	if !strings.Contains(op.Reason, "--force") {
		t.Errorf("the move is %s: %q", op.State, op.Reason)
	}
}

// The receiving node pauses a move by itself, gives its space back, and resumes when there is room.
func TestMovePausesWithoutEtcd(t *testing.T) {
	t.Parallel()
	const records = 12_000
	u := startRoomy(t, 4, func(cfg *node.Config) { cfg.RebalanceRate = 1 << 20 })
	m := u.metadata(t)
	u.create("events", 1)
	for range 60 {
		u.write("events", records/60)
	}
	nodes := cluster.NodesOf(u.assignment("events", 0).Replicas)
	to := 1 + 2 + 3 + 4 - nodes[0] - nodes[1] - nodes[2]
	disk := u.disks[to-1]
	empty := disk.Used()
	u.putKey("ops/m", fmt.Sprintf(`{"kind":"move","topic":"events","partition":0,"replicas":[%d,%d,%d]}`, nodes[0], nodes[1], to))
	testwait.True(t, "a third of the records", func() bool { return disk.Used() > empty+records*1000/3 })

	u.Etcd.Cut()
	u.leaveRoom(to, 0)
	testwait.True(t, "the space to be given back", func() bool { return disk.Used() < empty+1<<20 })
	u.write("events", 100)
	u.Etcd.Resume(t)
	m.await("the operation to say so", func(v *cluster.View) bool { return strings.Contains(v.Ops["m"].Reason, "no room") })
	u.awaitFinding(t, to, "space-missing", "1 replica")

	disk.SetCapacity(1 << 30)
	m.await("the end", func(v *cluster.View) bool { return v.Ops["m"].State == cluster.OpDone })
	if now := cluster.NodesOf(u.assignment("events", 0).Replicas); !slices.Contains(now, to) {
		t.Errorf("the replicas are on %v", now)
	}
	u.inSync("events", to)
}
