package replication

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

type owedSpace struct {
	Space
	bytes int64
}

func (s *owedSpace) Owe(bytes int64) { s.bytes += bytes }

func TestUnappliedEntriesAreOwed(t *testing.T) {
	space := new(owedSpace)
	g := &Group{host: &Host{cfg: Config{Space: space}}}
	f := func(sign, want int64, indexes ...uint64) {
		t.Helper()
		var entries []*raft.Log
		for _, i := range indexes {
			entries = append(entries, &raft.Log{Index: i, Data: make([]byte, 10)})
		}
		g.owe(entries, sign)
		equal(t, space.bytes, want)
	}
	f(-1, 0, 1) // a replay
	f(1, 20, 2, 3)
	f(1, 30, 3, 4) // after a failed write
	f(-1, 20, 2)
	f(-1, 0, 4)
	f(1, 10, 5)
	f(0, 0)
}

type criticalSpace struct{}

func (criticalSpace) Critical(int32) bool                     { return true }
func (criticalSpace) Spend(_ int64, write func() error) error { return write() }
func (criticalSpace) Owe(int64)                               {}

func TestFullFollowerRefusesWhatIsCommitted(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 0)
	h.tune = func(c *Config) { c.Space = criticalSpace{} }
	for id := range int32(3) {
		h.start(id + 1)
	}
	h.openAll(3)
	g := h.group[h.leader()%3+1]
	committed := &raft.AppendEntriesRequest{LeaderCommitIndex: 99, Entries: []*raft.Log{{Index: 99, Data: []byte("a")}}}
	eventually(t, "refusal", func() bool { return g.lacksSpace(committed) })
}

// A new raft group gets a leader while the log refuses the records of another one.
func TestFullLogElectsWithItsReserve(t *testing.T) {
	t.Parallel()
	for _, data := range []DataDisk{nil, new(dataDisk)} {
		h, mem := startHosts(t, StoreWAL, 0), vfs.NewMem()
		h.fs, h.tune = func(int32) FS { return mem }, func(c *Config) { c.DataDisk = data }
		must(t, mem.MkdirAll(h.dir))
		h.start(1)
		host, index := h.up[1], uint64(1)
		eventually(t, "three files", func() bool { return mem.Used() >= 3*host.cfg.WALFileSize })
		mem.SetCapacity(mem.Used())
		fill := func() {
			for host.wal.Group(99).StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, 8<<10)}) == nil {
				index++
			}
		}
		fill()
		host.SetTight(true)
		host.ReleaseReserve()
		eventually(t, "room for elections", func() bool { fill(); return !host.wal.Refuses() })
		h.open(1, 1)
		h.propose("a")
	}
}
