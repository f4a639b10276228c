package torture

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// earliestLocal is the ListOffsets timestamp for the local start.
const earliestLocal = -4

// coldReader reads records that only tiered storage has, from leaders and followers.
func (r *run) coldReader(ctx context.Context, name string, rnd *rand.Rand) error {
	versions := kversion.V3_0_0()
	versions.SetMaxKeyVersion(int16(kmsg.ListOffsets), 8) // the first with earliestLocal
	c, err := r.client(name, kgo.MaxVersions(versions))
	if err != nil {
		return err
	}
	defer c.close()
	for wait(ctx, r.stretch(time.Duration(rnd.IntN(400))*time.Millisecond)) {
		p := r.pick(rnd)
		if r.has.transactions && rnd.IntN(2) == 0 {
			p = r.txnPartitions()[rnd.IntN(inputPartitions+1)]
		}
		start, err := c.offset(ctx, p, earliest)
		if err != nil {
			continue
		}
		if local, err := c.offset(ctx, p, earliestLocal); err == nil && local > start {
			c.readCold(ctx, p, start+rnd.Int64N(local-start), local, rnd)
		}
	}
	return nil
}

// readCold makes a few fetches from an offset on, and counts those that progress below the local start.
func (c *client) readCold(ctx context.Context, p partition, offset, local int64, rnd *rand.Rand) {
	via, node, bytes := history.Leader, int32(0), int32(256)<<rnd.IntN(8)
	if l := c.leaders[p]; len(l.replicas) > 0 && rnd.IntN(3) == 0 {
		via, node = history.Follower, l.replicas[rnd.IntN(len(l.replicas))]
	}
	for range 2 + rnd.IntN(5) {
		var got fetched // the history has the errors
		if p.topic == c.run.topic {
			_, got, _ = c.read(ctx, p, via, node, offset, bytes)
		} else {
			got, _ = c.readCommitted(ctx, p, via, node, offset, bytes)
		}
		switch {
		case got.out || offset >= local:
			return
		case got.next > offset:
			c.run.coldReads.Add(1)
			offset = got.next
		case !wait(ctx, c.run.stretch(pause)):
			return
		}
	}
}
