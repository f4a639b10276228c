package partition

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// Large batches are cloned while many are in flight, between small ones, and across segments.
func TestLargeBatchesAreCloned(t *testing.T) {
	for name, open := range map[string]func(*testing.T, vfs.FS) []*Partition{
		"solo": func(t *testing.T, disk vfs.FS) []*Partition {
			return []*Partition{expect{t}.openSolo(aloneOn(t, disk))}
		},
		"shard": func(t *testing.T, disk vfs.FS) []*Partition { return soleLeaderOn(t, disk).shard.Partitions() },
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			disk.SetSmallestClone(vfs.MinClone / 4)
			partitions := open(t, disk)
			r := rand.New(rand.NewPCG(testseed.For(t), 0))
			for _, p := range partitions { // an entry whose batches lie in two segments is aligned for one
				p.SetSettings(Settings{SegmentBytes: 8 << 20, MaxMessageBytes: 1 << 20})
			}
			appendMixed(t, r, partitions) // fills the log's first file
			before := disk.Cloned()
			large := appendMixed(t, r, partitions)
			for _, p := range partitions {
				expect{t}.is(p.log.SyncTo(p.log.State()), nil)
				pin := p.log.Pin()
				for _, s := range pin.State().Segments {
					expect{t}.is(pin.Prove(s.Base), nil)
				}
				expect{t}.is(pin.Close(), nil)
			}
			if cloned := disk.Cloned() - before; cloned < large*3/4 {
				t.Errorf("%d of %d bytes were cloned", cloned, large)
			}
		})
	}
}

// appendMixed returns the bytes of the large batches.
func appendMixed(t *testing.T, r *rand.Rand, partitions []*Partition) (large int64) {
	var answered sync.WaitGroup
	for i := range 40 {
		p := partitions[r.IntN(len(partitions))]
		leads(t, p)
		size := vfs.MinClone + r.IntN(100_000)
		large += int64(size)
		for _, size := range []int{size, r.IntN(1000)} {
			var b record.Builder
			b.Add(1, nil, bytes.Repeat([]byte{byte(i), 1, 2}, size/3))
			answered.Add(1)
			p.Append(Write{Batch: b.Batch()}, func(result AppendResult) {
				defer answered.Done()
				if result.Err != nil {
					t.Error(result.Err)
				}
			})
		}
	}
	answered.Wait()
	return large
}

func TestLargeBatchHasItsOwnEntry(t *testing.T) {
	for aligns, want := range map[bool][]int{true: {4, 1, 1}, false: {6}} {
		_, q := queueOnly()
		q.aligns = aligns
		for _, size := range []int{100, 100, vfs.MinClone, vfs.MinClone, vfs.MinClone - 1, 100} {
			q.pushLocked(new(Partition), pending{Write: Write{Batch: make([]byte, size)}})
		}
		var items []int
		for q.batches > 0 {
			items = append(items, len(q.take()))
			q.entryDone()
		}
		expect{t}.prints(want)(items)
	}
}
