package clientutil_test

import (
	"maps"
	"testing"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// TestSkip: one look finds the ends of all partitions, however large the batches are
// that hold them.
func TestSkip(t *testing.T) {
	_, client := testcluster.StartCompacted(t)
	for _, tc := range []struct{ from, want map[int32]int64 }{
		{map[int32]int64{0: 1, 1: 1, 2: 1}, map[int32]int64{0: 3, 1: 2, 2: 2}},
		{map[int32]int64{0: 0, 1: 0, 7: 5}, map[int32]int64{0: 0, 1: 0, 7: 5}}, // records; and no such partition
	} {
		next := maps.Clone(tc.from)
		if clientutil.Skip(t.Context(), client, "table", next, false); !maps.Equal(next, tc.want) {
			t.Errorf("from %v: got %v, want %v", tc.from, next, tc.want)
		}
	}
}
