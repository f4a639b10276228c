package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

func TestSpaceAdmits(t *testing.T) {
	batch := func(values ...[]byte) []byte {
		var b record.Builder
		for _, v := range values {
			b.Add(1, []byte("key"), v)
		}
		return b.Batch()
	}
	value := []byte("value")
	low, majorityLow, exhausted := Space{Low: true}, Space{Low: true, NoMajority: true}, Space{Low: true, NoMajority: true, Exhausted: true}
	for name, c := range map[string]struct {
		space Space
		write Write
		want  error
	}{
		"record, one replica low":   {low, Write{Batch: batch(value)}, nil},
		"record, majority low":      {majorityLow, Write{Batch: batch(value)}, ErrStorage},
		"commit, majority low":      {majorityLow, Write{Batch: batch(value), Term: 1}, nil},
		"commit, exhausted":         {exhausted, Write{Batch: batch(nil, value, nil), Term: 1}, ErrBusy},
		"group deletion, exhausted": {exhausted, Write{Batch: batch(nil, nil), Term: 1}, nil},
		"marker, exhausted":         {exhausted, Write{Marker: &Marker{}}, nil},
	} {
		if err := c.space.admit(&c.write, new(atomic.Int64)); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	var overdrawn atomic.Int64
	join := Write{Batch: batch(make([]byte, overdraft/2)), Term: 1, Membership: true}
	for i, s := range []Space{exhausted, exhausted, low, exhausted} {
		if err := s.admit(&join, &overdrawn); (err != nil) != (i == 1) {
			t.Errorf("join %d: %v", i, err)
		}
	}
}

func TestRestoreNeedsAMajorityWithSpace(t *testing.T) {
	p := newTransactor(t).p
	p.cfg.Space = func(*replication.Group) Space { return Space{Low: true, NoMajority: true} }
	if err := p.Restorer().Fill(1, batchOf(t, 1), 1<<20); !errors.Is(err, errNoMajorityWithSpace) {
		t.Error(err)
	}
}

// lowOnSpace returns a partition with a nearly full replica, and a function that runs a round of maintenance
// after some time.
func lowOnSpace(t *testing.T, s Settings) (r *transactor, maintain func(after time.Duration)) {
	r = newTransactor(t)
	r.p.SetSettings(s)
	r.p.cfg.Space = func(*replication.Group) Space { return Space{Low: true} }
	r.p.cfg.Now = func() time.Time { return time.UnixMilli(r.now) }
	return r, func(after time.Duration) {
		r.now += after.Milliseconds()
		for _, entry := range r.p.group.maintainer.plan(r.p) {
			solo(r.p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 1, Extensions: entry}})
		}
	}
}

func TestLowSpaceSparesOpenTransactions(t *testing.T) {
	r, maintain := lowOnSpace(t, Settings{CleanupDelete: true, RetentionTime: -1, RetentionBytes: 0})
	open := txn(2, 0, 1)
	if err := errors.Join(r.write(txn(1, 0, 0), "key", "plain"), r.write(open, "key", "open")); err != nil {
		t.Fatal(err)
	}
	if maintain(0); r.p.log.Start() != 1 {
		t.Errorf("the log starts at %d, want 1, where the transaction begins", r.p.log.Start())
	}
	r.end(open, true)
	if maintain(0); r.p.log.Size() != 0 {
		t.Errorf("%d bytes are left after the transaction", r.p.log.Size())
	}
}

func TestLowSpaceSealsSparingly(t *testing.T) {
	r, maintain := lowOnSpace(t, Settings{Internal: true, CleanupCompact: true, SegmentBytes: 1 << 20})
	for _, step := range []struct {
		name    string
		compact bool
		bytes   int
		after   time.Duration
		sealed  bool
	}{
		{"the first segment", false, 10_000, 0, true},
		{"behind an uncompacted segment", false, 10_000, time.Hour, false},
		{"small and new", true, 1, maintenanceInterval, false},
		{"small and old", false, 1, time.Minute, true},
		{"large and new", true, 10_000, 0, true},
	} {
		if step.compact {
			r.compact()
			r.compact() // the first carries out what maintenance has decided
		}
		if err := r.write(txn(1, 0, 0), step.name, strings.Repeat("x", step.bytes)); err != nil {
			t.Fatal(err)
		}
		if maintain(step.after); r.p.log.State().Sealed != step.sealed {
			t.Errorf("%s: sealed %t", step.name, !step.sealed)
		}
	}
}

// Earlier releases do not know start markers, and would take the missing segments for corruption.
func TestStartMarkersFollowFeatureLevel(t *testing.T) {
	r := newTransactor(t)
	for r.p.log.Segments() < 3 {
		r.apply(command{kind: kindBatches}, batchOf(t, 50))
	}
	persist(t, r.p)
	for _, level := range []int{featurelevel.Shards, featurelevel.Merges} {
		r.p.cfg.Level = func() int { return level }
		err := r.p.Storage().RemoveExpired(r.p.next)
		if removed := r.p.log.Start() > 0; err != nil || removed != (level == featurelevel.Merges) {
			t.Errorf("level %d: removed %t, %v", level, removed, err)
		}
	}
}

// TestOutdatedManifestIsReplaced: a leader cannot send a manifest that names segments below a start marker,
// so it takes a snapshot when a follower needs one.
func TestOutdatedManifestIsReplaced(t *testing.T) {
	disk := vfs.NewMem()
	cfg := aloneOn(t, disk)
	cfg.Settings.SegmentBytes = 1 << 10
	opened, err := OpenSolo(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	p := opened.Partition()
	propose := func(data, command []byte) {
		if err := p.Group().Propose(data, command).Error(); err != nil {
			t.Fatal(err)
		}
	}
	for leads(t, p); p.log.Segments() < 3; {
		propose(batchOf(t, 50), p.command(kindBatches))
	}
	outdated := p.log.State()
	start := outdated.Segments[1].Base
	if err := errors.Join(p.Group().Snapshot(), p.log.RemoveExpired(0, start)); err != nil {
		t.Fatal(err)
	}
	propose(nil, p.command(kindLogStart, start))
	marked := func() bool {
		_, err := disk.Stat(fmt.Sprintf("%s/%020d.start", logDir(cfg.Dir), start))
		return err == nil
	}
	if !marked() {
		t.Fatal("there is no start marker")
	}
	if _, err := p.pinFor(outdated); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("pinning removed segments: %v", err)
	}
	testwait.True(t, "a newer manifest to replace the start marker", func() bool { return !marked() })
}
