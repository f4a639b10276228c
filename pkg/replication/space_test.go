package replication

import (
	"testing"

	"github.com/hashicorp/raft"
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
