package partition

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// nodes has a listener for each node, from 1 on. Each node has the replica with its own id.
type nodes []net.Listener

func (nodes) NodeOf(replica uint64) (int32, bool) { return int32(replica), true }
func (n nodes) Peers() []int32                    { return []int32{1, 2, 3}[:len(n)] }
func (n nodes) PeerAddr(node int32) (string, bool) {
	if int(node) > len(n) {
		return "", false
	}
	return n[node-1].Addr().String(), true
}

func listen(t *testing.T, count int) (n nodes) {
	for range count {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		expect{t}.is(err, nil)
		n = append(n, ln)
	}
	return n
}

// aloneOn configures the only replica of a partition.
func aloneOn(t *testing.T, disk vfs.FS) Config { return listen(t, 1).start(t, 1, disk) }

// start starts a node, and configures its replica of a partition.
func (n nodes) start(t *testing.T, node int32, disk vfs.FS) Config {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	expect{t}.is(errors.Join(disk.MkdirAll("/data"), disk.SyncDir("/")), nil)
	host, err := replication.Open(replication.Config{Dir: "/data", FS: disk, ClusterID: "c", NodeID: node, Incarnation: "i", Store: replication.StoreWAL,
		Listener: n[node-1], Resolver: n, Logger: quiet, WALFileSize: 4 << 20, WALSizeLimit: 32 << 20})
	if err != nil {
		t.Fatal(err)
	}
	w := seglog.NewWriter(seglog.WriterOptions{})
	t.Cleanup(func() {
		host.Close()
		w.Close()
	})
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	return Config{Topic: "t", Replica: uint64(node), Initial: []uint64{1, 2, 3}[:len(n)], Dir: "/data/p", Host: host, Logger: quiet, Now: time.Now,
		Segments: seglog.Options{FS: disk, Writer: w, Logger: quiet}, Settings: Settings{SegmentBytes: 1 << 20, MaxMessageBytes: 1 << 20}}
}

// TestOpenWithoutSpace: a new replica whose directory for segments can't be made is not
// open, and can be opened when there is space again.
func TestOpenWithoutSpace(t *testing.T) {
	var full atomic.Bool
	disk := vfs.NewFail(vfs.NewMem(), func(op vfs.Op, name string) error {
		if op == vfs.OpMkdirAll && path.Base(name) == "log" && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	})
	cfg := aloneOn(t, disk)
	full.Store(true)
	if p, err := OpenSolo(cfg); !errors.Is(err, syscall.ENOSPC) {
		if err == nil {
			p.Close()
		}
		t.Fatalf("opened on a full disk: %v", err)
	}
	full.Store(false)
	p, err := OpenSolo(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
}

// leads waits until a replica serves, and returns its term.
func leads(t *testing.T, p *Partition) (term uint64) {
	t.Helper()
	for {
		changed := p.Changed()
		if o, leading := p.Offsets(); leading {
			return uint64(o.Epoch)
		}
		select {
		case <-changed:
		case <-time.After(30 * time.Second):
			t.Fatal("the replica does not lead")
		}
	}
}

// TestAppendInTerm: a write for another term is refused, since its coordinator may have been replaced.
func TestAppendInTerm(t *testing.T) {
	opened, err := OpenSolo(aloneOn(t, vfs.NewMem()))
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	p := opened.Partition()
	term := leads(t, p)
	for _, c := range []struct {
		in   uint64
		want error
	}{{term - 1, ErrOtherTerm}, {term, nil}, {term + 1, ErrOtherTerm}} {
		stored := make(chan error, 1)
		p.Append(Write{Batch: batchOf(t, 1), Term: c.in}, func(r AppendResult) { stored <- r.Err })
		if err := <-stored; !errors.Is(err, c.want) {
			t.Errorf("in term %d, for term %d: %v", term, c.in, err)
		}
	}
	if o, _ := p.Offsets(); o.HighWatermark != 1 {
		t.Errorf("%d records are stored", o.HighWatermark)
	}
}

// TestCompactionFreesSpaceMeanwhile: replaced segments are removed before a long compaction ends.
func TestCompactionFreesSpaceMeanwhile(t *testing.T) {
	cfg := aloneOn(t, vfs.NewMem())
	cfg.Settings.SegmentBytes = 1 << 10
	opened, err := OpenSolo(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	p := opened.Partition()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	until := func(what string, ok func() bool) {
		for !ok() {
			select {
			case <-tick.C:
			case <-ctx.Done():
				t.Fatalf("not in time: %s", what)
			}
		}
	}
	write := func() {
		stored := make(chan error, 1)
		p.Append(Write{Batch: batchOf(t, 50)}, func(r AppendResult) { stored <- r.Err })
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
	}
	leads(t, p)
	for p.log.Segments() < 5 {
		write()
	}
	if err := p.Group().Propose(nil, p.command(kindCompact, p.log.OldestSegments()[4].Base, 0)).Error(); err != nil {
		t.Fatal(err)
	}
	freed := false
	_, ok, err := p.compactor.Compact(ctx, CompactLimits{Memory: 1 << 20, Wait: func(context.Context, int) error {
		if !freed && p.log.Obsolete() > 0 {
			until("the files of replaced segments go", func() bool {
				write() // an idle host rarely checks for due snapshots
				freed = p.log.Obsolete() == 0
				return freed
			})
		}
		return nil
	}})
	if !ok || err != nil || !freed {
		t.Errorf("compacted %t, freed space meanwhile %t, %v", ok, freed, err)
	}
}

func (e expect) openSolo(cfg Config) *Partition {
	s := valueOf(OpenSolo(cfg))
	e.Cleanup(func() { e.is(s.Close(), nil) })
	return s.Partition()
}
