package nodehealth

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/replica/tiering"
)

func TestStoreProblemsAreBounded(t *testing.T) {
	now, long := time.Now(), errors.New(strings.Repeat("x", 10_000))
	var problems []tiering.Problem
	for range 1000 {
		for _, op := range []tiering.Operation{tiering.Uploading, tiering.Reading, tiering.Deleting} {
			problems = append(problems, tiering.Problem{Operation: op, Err: long, Since: now.Add(-time.Minute)}, tiering.Problem{Operation: op, Err: long, Since: now})
		}
		problems = append(problems, tiering.Problem{Operation: tiering.Reading, Err: long, Lost: true, Since: now})
	}
	got, want := summarize(problems, now), []string{health.StoreUpload, health.StoreRead, health.StoreDelete, health.StoreLost}
	if len(got) != len(want) {
		t.Fatalf("%d entries, want %v", len(got), want)
	}
	for i, p := range got {
		if p.Why != want[i] || len(p.Detail) != maxStoreDetail || len(p.Partitions) != maxStorePartitions || p.More != 1000-maxStorePartitions {
			t.Errorf("%s: %d bytes, %d partitions and %d more", p.Why, len(p.Detail), len(p.Partitions), p.More)
		}
	}
}

func TestMissingCopyOfLocalRecordsIsNoLoss(t *testing.T) {
	now := time.Now()
	got := summarize([]tiering.Problem{{Operation: tiering.Evicting, Err: errors.New("missing"), Lost: true, Since: now.Add(-time.Minute)}}, now)
	if len(got) != 1 || got[0].Why != health.StoreEvict {
		t.Errorf("got %+v, want a failing eviction", got)
	}
}

func TestEvictionBlamesTheNodeThatCannotConfirm(t *testing.T) {
	now := time.Now()
	got := summarize([]tiering.Problem{{Operation: tiering.Evicting, Err: tiering.UnconfirmedError{Node: 3}, Since: now.Add(-time.Minute)}}, now)
	if len(got) != 1 || got[0].Peer != 3 {
		t.Errorf("got %+v, want node 3", got)
	}
}

func TestProbesThatDisagreeMeanAnotherCopy(t *testing.T) {
	now := time.Now()
	got := summarize([]tiering.Problem{{Operation: tiering.Evicting, Err: tiering.ErrOtherCopy, Since: now.Add(-time.Minute)}}, now)
	if len(got) != 1 || got[0].Why != health.StoreApart {
		t.Errorf("got %+v, want different copies", got)
	}
}
