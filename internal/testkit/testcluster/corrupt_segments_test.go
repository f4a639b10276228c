package testcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/pkg/node"
)

// stoppedWithSegments returns a stopped cluster whose write-ahead logs and segments have rolled, and
// the writers of its topic "numbers".
func stoppedWithSegments(t *testing.T, tunes ...func(*node.Config)) (*operated, []*writer) {
	t.Helper()
	o := startOperated(t, 3, append(tunes, func(cfg *node.Config) { cfg.SegmentBytes, cfg.WAL.SizeLimit = 256<<10, 8*walFileSize })...)
	o.createTopic("numbers", 2)
	load := o.prepare("", "numbers", 2, 3000)[:2] // the idempotent ones
	begin(load, time.Millisecond)
	promptly.True(t, "enough records", func() bool { return load[0].ackedFrom(0) > 1200 })
	o.finish(t, load)
	o.await(1, "cluster verify --quiet", 0)
	o.stopAll()
	return o, load
}

func defaultScrubbing(cfg *node.Config) { cfg.ScrubRate = 0 }

// sealedSegments returns a node's segment files without the active ones, for each of two partitions.
func (o *operated) sealedSegments(id int32) (partitions [][]string) {
	o.t.Helper()
	dirs, err := filepath.Glob(filepath.Join(o.dataDir(id), "partitions", "*", "*", "log"))
	mustSucceed(o.t, err)
	for _, dir := range dirs {
		if files, _ := filepath.Glob(filepath.Join(dir, "*.log")); len(files) >= 3 {
			partitions = append(partitions, files[:len(files)-1])
		}
	}
	if len(partitions) != 2 {
		o.t.Fatalf("node %d has the sealed segments %q, want some of two partitions", id, partitions)
	}
	return partitions
}

// TestVerifyCommand finds and repairs flipped bits under load, and checks the exit codes.
func TestVerifyCommand(t *testing.T) {
	t.Parallel()
	o, load := stoppedWithSegments(t)
	o.StartAll()
	o.await(1, "cluster verify --quiet", 0)
	o.createTopic("busy", 1)
	busy, r := o.writers("busy", 1, 1000, 3*time.Millisecond), seeded(t)
	verify := func(id int32, flags string, code int, texts ...string) (v struct {
		Complete    bool
		Differences []integrity.Difference
		Incomplete  []struct{ Node int }
	}) {
		t.Helper()
		mustSucceed(t, json.Unmarshal([]byte(o.run(id, "cluster verify --quiet -o json "+flags, code, texts...)), &v))
		return v
	}
	for range 5 {
		fresh(t, "of the load", busy)
		id := 1 + r.Int32N(3)
		sealed, err := filepath.Glob(filepath.Join(o.dataDir(id), "partitions", "*", "*", "log", "*.index"))
		mustSucceed(t, err)
		name := strings.TrimSuffix(sealed[r.IntN(len(sealed))], ".index") + ".log"
		before := fileBytes(t, name)
		at := r.Int64N(int64(len(before)))
		t.Logf("byte %d of %s", at, name)
		flipBit(t, name, at, r.IntN(8))
		found := verify(1+r.Int32N(3), "", 3, "1 difference remains").Differences
		if len(found) != 1 || found[0].Kind != "damage" || found[0].Repaired || fileBytes(t, name) == before {
			t.Fatalf("found %+v, want one corruption that is left as it is", found)
		}
		if bad := damagedCopies(found[0]); len(bad) != 1 || bad[0].Node != id || bad[0].File != name {
			t.Errorf("the corrupt copies are %+v", bad)
		}
		if found = verify(1+r.Int32N(3), "--repair", 0).Differences; len(found) != 1 || !found[0].Repaired || fileBytes(t, name) != before {
			t.Fatalf("the file was not restored: %+v", found)
		}
	}
	o.finish(t, busy)
	o.Stop(3)
	if v := verify(1, "", 4); len(v.Incomplete) == 0 || v.Incomplete[0].Node != 3 || v.Complete || len(v.Differences) > 0 {
		t.Errorf("with node 3 down: %+v", v)
	}
	if out := o.run(3, "cluster verify -o json", 1, "can't reach the node") + o.run(1, "cluster verify -o json nosuch", 1, "does not exist"); out != "" {
		t.Errorf("errors went to the standard output: %s", out)
	}
	o.run(1, "cluster verify --rate -1", 2)
	o.Restart(3)
	o.await(3, "cluster verify --quiet", 0)
	o.finish(t, load)
}

// TestSegmentsRepairedAtStart starts a node with missing and truncated segments. It repairs them
// from the other nodes, and logs that.
func TestSegmentsRepairedAtStart(t *testing.T) {
	t.Parallel()
	o, load := stoppedWithSegments(t, defaultScrubbing)
	partitions, want := o.sealedSegments(2), make(map[string]string)
	for _, files := range partitions {
		want[files[0]], want[files[1]] = fileBytes(t, files[0]), fileBytes(t, files[1])
		mustSucceed(t, errors.Join(os.Remove(files[0]), os.Truncate(files[1], int64(len(want[files[1]])-9))))
	}
	o.StartAll()
	o.await(2, "cluster verify --quiet", 0)
	for name, content := range want {
		if fileBytes(t, name) != content {
			t.Errorf("%s was not restored", name)
		}
	}
	for _, files := range partitions {
		for _, text := range []string{"replica can't be opened", "repaired a corrupt segment", files[0], "the file is missing"} {
			if len(o.logged(2, text)) == 0 {
				t.Errorf("the node did not log %q", text)
			}
		}
		if kept, _ := filepath.Glob(filepath.Join(files[0], "..", "..", "damaged", "*.log")); len(kept) != 1 {
			t.Errorf("quarantined %q, want only the truncated file", kept)
		}
	}
	o.finish(t, load)
}

// TestFetchOfCorruptSegment flips the same bit in every replica. Consumers get an error there and
// never wrong bytes, and the leader logs the position once.
func TestFetchOfCorruptSegment(t *testing.T) {
	t.Parallel()
	o, load := stoppedWithSegments(t, defaultScrubbing)
	for id := range o.nodes {
		for _, files := range o.sealedSegments(id) {
			if strings.Contains(fileBytes(t, files[0]), load[0].name) { // partition 0
				flipBit(t, files[1], 100_000, 0)
			}
		}
	}
	o.StartAll()
	client := o.Client(kgo.KeepRetryableFetchErrors(), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"numbers": {0: kgo.NewOffset().AtStart()}}))
	ctx, cancel := context.WithTimeout(t.Context(), promptly.Limit)
	defer cancel()
	next, refused := 0, 0
	for refused < 3 && ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if errors.Is(fetches.Err(), kerr.KafkaStorageError) {
			refused++
		}
		for r := range fetches.RecordsAll() {
			if strings.TrimRight(string(r.Value), string(rune('a'+next%26))) != fmt.Sprintf("%s %d ", load[0].name, next) {
				t.Errorf("offset %d holds %.40q, want number %d", r.Offset, r.Value, next)
			}
			next++
		}
	}
	if refused == 0 || next == 0 {
		t.Fatalf("read %v records and got %d errors, want some of both", next, refused)
	}
	lines := o.logged(leaderOf(o.Cluster, client, "numbers"), "a segment is corrupt")
	if len(lines) != 1 || !containsAll(lines[0], "partitions/", ".log", "byte=") {
		t.Errorf("the leader logged %q, want one line with the file and the byte", lines)
	}
}
