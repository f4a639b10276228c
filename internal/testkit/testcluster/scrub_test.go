package testcluster

import (
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestScrub: a bit that flips in a segment which nobody reads is found, and the segment
// is what it was again.
func TestScrub(t *testing.T) {
	long(t)
	t.Parallel()
	c := Start(t, 3, func(cfg *node.Config) {
		cfg.WAL = node.WAL{FileSize: 1 << 20, SizeLimit: 8 << 20}
		cfg.SegmentBytes = 1 << 20
		cfg.ScrubRate, cfg.ScrubPause = 64<<20, 50*time.Millisecond
	})
	client := c.Client(kgo.ProducerBatchMaxBytes(80 << 10)) // a record each
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, "v"); err != nil {
		t.Fatal(err)
	}
	fill(t, client, "v", 0, 80)
	for id := range int32(3) {
		id++
		testwait.True(t, "sealed segments", func() bool { return len(c.logFiles(id)) > 3 })
		for i, name := range c.logFiles(id)[:2] {
			whole := fileBytes(t, name)
			// The offset at the batch's beginning is in no checksum but the segment's.
			flipBit(t, name, []int64{3, 500_000}[i], 3)
			testwait.True(t, "the segment to be mended", func() bool {
				now, err := os.ReadFile(name) // absent for a moment while the repair replaces it
				return err == nil && string(now) == whole
			})
		}
	}
	verifyClean(t, c)
}
