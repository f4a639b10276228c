package copier

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	listLatest = -1
	// starvedAfter is several of the windows over which Kafka measures a quota.
	starvedAfter = time.Minute
)

var errStarved = errors.New("the source's quota lets no batch through: raise consumer_byte_rate for the mirror, to at least a fifth of the largest batch")

// A throttle fits a connection's fetches to the source's quota. Kafka discards a whole response that exceeds
// what is left of the quota, so large fetches would get little or nothing.
type throttle struct {
	bytes    int32     // the size of the next fetch; 0 until the source has throttled
	until    time.Time // the source takes no fetch before then
	withheld time.Time // since when it has sent nothing, or zero
	listedAt time.Time
}

func (t *throttle) limit(bytes int32) int32 {
	if t.bytes == 0 {
		return bytes
	}
	return min(bytes, t.bytes)
}

// adapt follows the response to a fetch of some size, which has brought so many bytes.
func (t *throttle) adapt(resp *kmsg.FetchResponse, asked int32, got int) {
	switch {
	case resp.ThrottleMillis > 0:
		t.bytes = max(asked/2, minFetchBytes)
	case t.bytes > 0 && got >= int(asked/2):
		t.bytes = asked + asked/4
	}
	if !withheld(resp) {
		t.withheld = time.Time{}
	} else if t.withheld.IsZero() {
		t.withheld = time.Now()
	}
}

// awaitQuota waits until the source takes the next fetch. Meanwhile it keeps the feeds' lag known with
// ListOffsets, to which no quota of bytes applies.
func (c *connection) awaitQuota(ctx context.Context, feeds []*feed, held *slot) error {
	const interval = freshFor / 4
	for t := &c.throttle; !t.until.IsZero(); {
		if time.Since(t.listedAt) >= interval {
			t.listedAt = time.Now()
			if err := c.followEnds(ctx, feeds, held); err != nil {
				return err
			}
		}
		if left := time.Until(t.until); left <= 0 {
			t.until = time.Time{}
		} else if err := pace.Sleep(ctx, min(left, interval)); err != nil {
			return err
		}
	}
	return nil
}

func (c *connection) followEnds(ctx context.Context, feeds []*feed, held *slot) error {
	sent, since := c.router.copier.opts.Now(), c.throttle.withheld
	ends, err := c.listOffsets(ctx, feeds, listLatest)
	for _, f := range feeds {
		switch end, listed := ends[named{f.topic, f.index}]; {
		case !listed || end.code != 0 || end.offset < f.sourceEnd || f.stage == unverified || f.retired.Load():
		case !since.IsZero() && time.Since(since) > starvedAfter && (end.offset > f.next || f.stage == comparing):
			f.fail(errStarved)
		case f.stage == comparing && end.offset <= f.next:
			f.restart() // it is still starting
		default:
			f.sourceEnd = end.offset
			f.follow(sent, held)
		}
	}
	return err
}
