package statelog

import (
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// alone is the only node.
type alone struct{ addr string }

func (alone) NodeOf(uint64) (int32, bool)     { return 1, true }
func (a alone) PeerAddr(int32) (string, bool) { return a.addr, true }
func (alone) Peers() []int32                  { return []int32{1} }

// TestAppendsCountInTheirTerm: what a coordinator of another term decided is not stored,
// though the replica leads.
func TestAppendsCountInTheirTerm(t *testing.T) {
	mem, quiet := vfs.NewMem(), slog.New(slog.DiscardHandler)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	host, err := replication.Open(replication.Config{Dir: "/data", FS: mem, ClusterID: "c", NodeID: 1, Incarnation: "i", Store: replication.StoreWAL,
		Listener: ln, Resolver: alone{ln.Addr().String()}, Logger: quiet, WALFileSize: 4 << 20, WALSizeLimit: 32 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	opened, err := partition.OpenSolo(partition.Config{Topic: "t", Replica: 1, Initial: []uint64{1}, Dir: "/data/p", Host: host, Logger: quiet, Now: time.Now,
		Segments: seglog.Options{FS: mem, Writer: w, Logger: quiet}, Settings: partition.Settings{SegmentBytes: 1 << 20, MaxMessageBytes: 1 << 20}})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	p := opened.Partition()
	log := Of(p)
	deadline := time.After(20 * time.Second)
	for {
		changed := log.Changed()
		if o, ok := p.Offsets(); ok && o.Epoch > 0 {
			break
		}
		select {
		case <-changed:
		case <-deadline:
			t.Fatal("the replica does not lead")
		}
	}
	o, _ := p.Offsets()
	for _, c := range []struct {
		term uint64
		want error
		next int64
	}{{uint64(o.Epoch) - 1, partition.ErrNotLeader, 0}, {uint64(o.Epoch), nil, 1}, {uint64(o.Epoch) + 1, partition.ErrNotLeader, 1}} {
		answer := make(chan error, 1)
		var b record.Builder
		b.Add(1, []byte("k"), []byte("v"))
		log.Append(partition.Write{Batch: b.Batch(), Term: c.term}, func(r partition.AppendResult) { answer <- r.Err })
		if err := <-answer; !errors.Is(err, c.want) {
			t.Errorf("decided in term %d, written in %d: %v", c.term, o.Epoch, err)
		}
		if now, _ := p.Offsets(); now.HighWatermark != c.next {
			t.Errorf("decided in term %d, written in %d: %d records", c.term, o.Epoch, now.HighWatermark)
		}
	}
}
