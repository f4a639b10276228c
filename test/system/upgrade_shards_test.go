//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// sharded reports whether the release puts partitions into shards.
func (u *upgrade) sharded() bool { return u.releasedLevel >= featurelevel.Shards && u.store == "wal" }

// ownRaftGroup returns the configurations that keep a topic of the release out of shards.
func (u *upgrade) ownRaftGroup() []string {
	if u.sharded() {
		return []string{"raftsman.shared=false"}
	}
	return nil
}

// raftGroups names the raft group of each partition in u.want.logs as the nodes' logs do:
// "shard 4", or the partition's own name.
func (u *upgrade) raftGroups() map[place]string {
	u.t.Helper()
	assignments := map[string]string{}
	u.json("assignments/", func(key, value string) { assignments[key] = value })
	groups := map[place]string{}
	for at := range u.want.logs {
		var a struct{ Shard int }
		if err := json.Unmarshal([]byte(assignments[at.String()]), &a); err != nil {
			u.t.Fatalf("the assignment of %v: %v", at, err)
		}
		if groups[at] = at.String(); a.Shard != 0 {
			groups[at] = fmt.Sprint("shard ", a.Shard)
		}
	}
	return groups
}

// transfer makes a node a partition's leader. That splits the partition off its shard,
// unless the node already leads the shard.
func (u *upgrade) transfer(program string, at place, id int) {
	u.t.Helper()
	u.retryCLI(program, "partition", "transfer", at.String(), "--to", fmt.Sprint(id))
}

// split moves a partition into a new shard.
func (u *upgrade) split(program string, at place) {
	u.t.Helper()
	source := u.raftGroups()[at]
	for id := 1; u.raftGroups()[at] == source; id++ {
		if id > 3 {
			u.t.Fatalf("no transfer splits %v off %s", at, source)
		}
		u.transfer(program, at, id)
	}
	u.awaitInSync()
	u.step("%v is split off %s", at, source)
}

// splitWithRelease splits off a partition that has an open transaction, and checks that
// shards with several partitions remain, beside a partition with its own raft group.
func (u *upgrade) splitWithRelease() {
	u.t.Helper()
	u.split(u.released, u.sharingLog())
	if groups := u.raftGroups(); groups[soloLog] != soloLog.String() {
		u.t.Fatalf("%v has no raft group of its own: %v", soloLog, groups)
	}
	u.step("%v still shares its shard", u.sharingLog())
}

// mergeWithRelease gives each partition a shard of its own, and merges those.
func (u *upgrade) mergeWithRelease(partitions []place) {
	u.t.Helper()
	var shards []string
	for _, at := range partitions {
		u.split(u.released, at)
		shard := strings.TrimPrefix(u.raftGroups()[at], "shard ")
		u.retryCLI(u.released, "shard", "move", shard, "--to", "1,2,3") // a merge needs one preferred leader
		shards = append(shards, shard)
	}
	u.retryCLI(u.released, append([]string{"shard", "merge", "--id", "by-the-release"}, shards...)...)
	u.awaitInSync()
	groups := u.raftGroups()
	for at, group := range groups {
		if (group == groups[partitions[0]]) != slices.Contains(partitions, at) {
			u.t.Fatalf("no shard has exactly the partitions %v: %v", partitions, groups)
		}
	}
	u.step("the shards %v are merged into %s", shards, groups[partitions[0]])
}

// sharingLog returns a partition with transactions whose shard has other partitions.
func (u *upgrade) sharingLog() place {
	u.t.Helper()
	groups := u.raftGroups()
	for _, at := range u.transactionLogs() {
		for other, group := range groups {
			if other != at && group == groups[at] {
				return at
			}
		}
	}
	u.t.Fatalf("no partition with transactions shares a shard: %v", groups)
	return place{}
}

// checkSideBySide checks that the release's partitions have kept their kind of raft group, and that
// restored partitions are in shards. The balancer may have merged shards.
func (u *upgrade) checkSideBySide() {
	u.t.Helper()
	groups := u.raftGroups()
	for at, want := range u.want.raftGroups {
		if (groups[at] == at.String()) != (want == at.String()) {
			u.t.Errorf("%v is in the raft group %q, and the release had it in %q", at, groups[at], want)
		}
	}
	if at := (place{restoredPrefix + plainLog.topic, 0}); !strings.HasPrefix(groups[at], "shard ") {
		u.t.Errorf("%v is in no shard: %v", at, groups)
	}
}

// allowMerges ends the checks that contradict merges, which the balancer may start at the new level. A merge
// replaces replicas, and a node that is stopped during one gets a snapshot.
func (u *upgrade) allowMerges() {
	u.t.Helper()
	for id := 1; id <= 3; id++ {
		u.checkNoRepairs(id)
	}
	u.want.replicaDirs, u.mayFetch = nil, true
}

// mergeAll lets the release's partitions join shards.
func (u *upgrade) mergeAll() {
	u.t.Helper()
	u.retryCLI(u.current, "shard", "merge", "--all-topics")
	if groups := u.raftGroups(); groups[plainLog] == plainLog.String() {
		u.t.Errorf("%v is in no shard: %v", plainLog, groups)
	}
	u.awaitInSync()
	u.step("the partitions are merged")
}
