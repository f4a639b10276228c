package copier

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestTruncation(t *testing.T) {
	// The copy's last batch has epoch 3, and the source's leader had epoch 4 when it reached offset 10.
	f := func(lastEnd int64, end answer, gapEnd int64, want string) {
		t.Helper()
		copied := feed{next: 10, last: partition.MirroredBatch{End: lastEnd, Epoch: 3}, stored: partition.SourcePosition{SourceEpoch: 4}}
		if got := copied.truncation(end, answer{offset: gapEnd}); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(10, answer{offset: 10, epoch: 3}, 0, "")
	f(10, answer{offset: -1, epoch: -1}, 0, "")
	f(10, answer{offset: 9, epoch: 3}, 0, "to offset 9")
	f(10, answer{offset: 0, epoch: 3}, 0, "to offset 0")
	f(10, answer{offset: 10, epoch: 2}, 0, "leader epoch 3")
	f(0, answer{offset: 10, epoch: 2}, 0, "")
	f(0, answer{offset: 9, epoch: 4}, 0, "to offset 9")
	f(6, answer{offset: 6, epoch: 3}, 10, "")
	f(6, answer{offset: 6, epoch: 3}, -1, "")
	f(6, answer{offset: 6, epoch: 3}, 0, "to offset 0")
}

func TestSameBatch(t *testing.T) {
	batch := func(base int64, epoch int32, value string) record.Batch {
		var builder record.Builder
		builder.Add(1, nil, []byte(value))
		b := builder.Batch()
		b.SetBaseOffset(base)
		b.SetLeaderEpoch(epoch)
		return b
	}
	f := func(b record.Batch, compacted, want bool) {
		t.Helper()
		if sameBatch(partition.MirroredBatchOf(batch(5, -1, "a")), b, compacted) != want {
			t.Errorf("want %t", want)
		}
	}
	f(batch(5, -1, "a"), false, true)
	f(batch(5, -1, "b"), false, false)
	f(batch(5, -1, "longer"), true, true)
	f(batch(5, 1, "a"), true, false)
	f(batch(6, 1, "b"), false, true)
	f(record.Empty(5), false, true)
}
