package replica

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A replica that would bootstrap beside data of its partition is refused; one
// that was begun before, one that joins, and one of another partition are not.
func TestNothingIsBegunBesideData(t *testing.T) {
	id := solo("T", 0)
	r := &Manager{onDisk: map[uint64]replicaFile{7: {Replica: 7, TopicID: "T"}, 8: {Replica: 8, TopicID: "T", Index: 1}}}
	for _, tt := range []struct {
		name    string
		id      cluster.RaftGroupID
		replica uint64
		initial []uint64
		givenUp []uint64
		refused bool
	}{
		{"beside data", id, 90, []uint64{90, 91}, nil, true},
		{"beside data that is given up", id, 90, []uint64{90, 91}, []uint64{7}, false},
		{"begun before", id, 7, []uint64{7, 9}, nil, false},
		{"moved away and back", id, 90, []uint64{7, 9}, nil, false},
		{"another partition", solo("T", 2), 90, []uint64{90}, nil, false},
		{"a topic of the same name", solo("U", 0), 90, []uint64{90}, nil, false},
	} {
		a := cluster.RaftGroup{ID: tt.id, Placement: cluster.Placement{Recovered: &cluster.Recovery{GivenUp: tt.givenUp}}}
		for i, replica := range tt.initial {
			a.Initial = append(a.Initial, cluster.Replica{Node: int32(i + 1), ID: replica})
		}
		if err := r.refuseRecreation(a, tt.replica); (err != nil) != tt.refused {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

// TestNothingIsWrittenBesideData: a replica that is refused leaves nothing behind that would
// let it begin at the next try.
func TestNothingIsWrittenBesideData(t *testing.T) {
	l, mem, p := newLeader(t)
	appendBatches(t, p, 1)
	anew := before
	anew.Replicas = []cluster.Replica{{Node: 1, ID: 90, Incarnation: "i1"}}
	refused := l.r.Reconcile(t.Context(), viewOf(anew))
	names, err := mem.List("/data/partitions")
	if !refused || err != nil || len(names) != 1 || names[0] != "71" || l.r.Count() != 1 {
		t.Errorf("refused %t; partitions %v, %v; %d open", refused, names, err, l.r.Count())
	}
}

func TestFailureIsSaidOnce(t *testing.T) {
	var logged strings.Builder
	r := diskReplicas(t, vfs.NewMem())
	r.log = slog.New(slog.NewTextHandler(&logged, nil))
	for i, tt := range []struct {
		err  error
		want bool
	}{{errors.New("a"), true}, {errors.New("a"), false}, {errors.New("b"), true}, {nil, false}, {errors.New("b"), true}} {
		logged.Reset()
		r.end(cluster.ShardID(7), tt.err)
		if got := strings.Contains(logged.String(), " shard=7 "); got != tt.want {
			t.Errorf("%d: %v is said: %v", i, tt.err, got)
		}
	}
}

// A raft group runs one step at a time, pauses after a failure, and leaves no state behind.
func TestStepsOfARaftGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, id := diskReplicas(t, vfs.NewMem()), solo("T", 0)
		if !r.begin(id) {
			t.Fatal("the first step is refused")
		}
		if r.begin(id) {
			t.Error("two steps run at once")
		}
		if r.end(id, errors.New("failed")); r.begin(id) {
			t.Error("a failed step is repeated at once")
		}
		if time.Sleep(stepRetry); !r.begin(id) {
			t.Error("a failed step is not repeated")
		}
		if r.end(id, nil); len(r.groups) > 0 {
			t.Errorf("state is left: %v", r.groups)
		}
	})
}

func TestStepThatAStopInterruptsIsNoError(t *testing.T) {
	for _, stops := range []bool{false, true} {
		var logged strings.Builder
		r := diskReplicas(t, vfs.NewMem())
		r.log, r.onStep = slog.New(slog.NewTextHandler(&logged, nil)), func() {}
		ctx, stop := context.WithCancel(t.Context())
		r.runSteps(ctx, []step{{solo("T", 0), func() error {
			if stops {
				stop()
			}
			return errors.New("write-ahead log is closed")
		}}})
		stop()
		if strings.Contains(logged.String(), "level=ERROR") == stops {
			t.Errorf("stopping %t: logged %q", stops, &logged)
		}
	}
}
