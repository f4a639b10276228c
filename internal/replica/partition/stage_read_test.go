package partition

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func TestLargePartitionsFetchMoreOnALongLink(t *testing.T) {
	mib := func(roundTrip time.Duration, sizes ...int64) int64 {
		var targets []stageTarget
		for _, size := range sizes {
			targets = append(targets, stageTarget{log: seglog.State{Segments: []seglog.SegmentInfo{{Bytes: size << 20}}}})
		}
		return readBytesFor(targets, roundTrip) >> 20
	}
	const near, far = time.Millisecond, 120 * time.Millisecond
	got := []int64{mib(near, 100), mib(far, 100, 1, 1), mib(far, 100, 100, 100), mib(far, 9, 9, 9, 9, 9, 9, 9, 9, 9), mib(far)}
	expect{t}.prints([]int64{4, 32, 8, 4, 32})(got)
}
