//go:build system

package system

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestKeysDeletedByHand deletes topics' and assignments' keys: nothing is deleted,
// and nothing is begun anew, whoever wins; the operator puts them back from what
// the nodes know.
func TestKeysDeletedByHand(t *testing.T) {
	t.Parallel()
	x := newTrouble(t, startCluster(t, 3, sessionTTL(t)))
	x.etcdctl("put", "/raftsman/default/config/rebalance", `{"paused":true}`) // a shard moves although a key of its partitions is gone
	keys := x.keys()
	ids := x.value("replica-ids")
	lost := []string{"assignments/numbers/0", "assignments/side/3", "topics/side"}
	for _, key := range lost {
		x.etcdctl("del", "/raftsman/default/"+key)
	}
	for _, key := range lost {
		x.hasLogged("key=/raftsman/default/" + key)
		x.once("level=ERROR", "key=/raftsman/default/"+key+" ", "restore-metadata")
	}
	x.serves()
	if message, code := x.tryCreate(1, "side"); code == nil || !strings.Contains(message, "restore-metadata") {
		t.Errorf("a topic in the place of one whose key is gone: %v %s", code, message)
	}
	x.mended("meanwhile")

	waitFor(t, "node 1 to have it on disk", 30*time.Second, func() bool { // else it would freeze, as after a restored backup
		b, err := os.ReadFile(x.viewFile(1))
		return err == nil && strings.Count(string(b), `"gone":true`) == len(lost)
	})
	x.Node(1).MustKill() // and it starts with what it has on disk
	x.Restart(1)
	x.serves()
	x.begin()
	winner := x.winner()
	x.revokeLease(winner)
	waitFor(t, "another winner", 30*time.Second, func() bool { w := x.winnerOrNone(); return w > 0 && w != winner })
	x.mended("another-winner")
	joined := x.addNode() // one that has never seen the keys
	x.WaitReady(joined)
	for w := x.winner(); w != joined; w = x.winner() {
		x.revokeLease(w)
		waitFor(t, "another winner", 30*time.Second, func() bool { n := x.winnerOrNone(); return n > 0 && n != w })
	}
	waitFor(t, "the new winner to say what it does not place", 30*time.Second, func() bool {
		return strings.Contains(x.Node(joined).Output(), "a partition is never re-created")
	})
	for _, key := range lost {
		if now := x.value(key); now != "" {
			t.Errorf("%s was written again: %s", key, now)
		}
	}
	x.load.goesOn(t)

	out, err := x.raftsman("cluster", "restore-metadata", "--http", strings.Join(x.HTTP, ","), "--yes")
	if err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
	t.Logf("%s", out)
	now := x.keys()
	for _, key := range lost {
		_, want, _ := strings.Cut(keys, key+"\n")
		want, _, _ = strings.Cut(want, "\n")
		if !strings.Contains(now, key+"\n"+want+"\n") {
			t.Errorf("%s is not as it was, %s", key, want)
		}
	}
	t.Logf("replica ids: %s, then %s", ids, x.value("replica-ids"))
	x.mended("after")
	x.finish()
}
