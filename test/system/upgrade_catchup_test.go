//go:build system

package system

import (
	"maps"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// testCatchUpAcrossVersions has bin/raftsman install snapshots from leaders that run the previous
// release, and the release install snapshots from leaders that run bin/raftsman.
func testCatchUpAcrossVersions(t *testing.T, r releasedBinary) {
	t.Parallel()
	u := startUpgrade(t, r, "wal")
	u.mayFetch = true
	u.writeWithRelease()
	u.noteReleasedState()
	u.catchUp(3, u.current, u.released)
	u.restart(1, u.current)
	u.catchUp(2, u.released, u.current)

	u.stopAll(syscall.SIGKILL)
	u.startAll()
	u.commitOpenTransactions()
	u.finishLevel7()
	u.finishLevel6()
	u.awaitPurge()
	u.checkIntact("after SIGKILL")
	u.checkClusterVerify()
}

// catchUp stops a node until the others, which run sender, have dropped the entries that it
// needs. The node returns with receiver, and must install a snapshot of each raft group of
// the test's topics. Transfers of internal topics are not asserted.
// By then its segments have been extended, followed by others, compacted, evicted and deleted.
func (u *upgrade) catchUp(id int, receiver, sender string) {
	u.t.Helper()
	u.stop(id)
	u.down = id
	u.writeCompacted()
	u.writePlain(1)
	u.writeTransactions()
	u.produce(expiredLog, kgo.NoCompression(), u.batches(1, time.Hour)...)
	u.produce(trimmedLog, kgo.NoCompression(), u.batches(3, time.Hour)...)
	u.trim(u.want.logs[trimmedLog].end - 25)
	u.writeLevel6()
	u.writeRetries()
	u.writeSchemas(sender)
	if u.hasLevel6() {
		u.evictUploaded()
	}
	u.checkRecords("while a node is down")
	u.noteProducers()
	// A node chooses how many entries to keep before a snapshot, and drops the others after
	// it. Only a second snapshot shows that it has done both since the writes above.
	u.forceSnapshots(sender)
	missed := maps.Clone(u.want.logs)
	u.forceSnapshots(sender)

	before := len(u.Node(id).Output())
	u.down = 0
	u.restart(id, receiver)
	when := "after a snapshot transfer to " + u.version(u.Node(id))
	u.checkIntact(when)
	logged, installed := u.Node(id).Output()[before:], u.snapshots(receiver, id)
	for at, group := range u.raftGroups() {
		if !regexp.MustCompile(fetchMessage + `.* partition="?` + group + `"? `).MatchString(logged) {
			u.t.Fatalf("%s: node %d did not log a transfer for %s", when, id, group)
		}
		if m := installed[at.String()].Manifest; m == nil || m.Log.Next < missed[at].end {
			u.t.Fatalf("%s: node %d has the snapshot %+v of %v, want one up to offset %d", when, id, m, at, missed[at].end)
		}
	}

	u.transfer(receiver, plainLog, id) // only a leader shows its producer state
	u.checkProducers(when)
	if u.sharded() {
		u.split(receiver, u.sharingLog()) // both versions take part
	}
}
