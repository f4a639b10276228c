package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

const (
	// maxSearches bounds the partitions of one request that search tiered storage at a time.
	maxSearches = 16
	// defaultSearchTimeout is below the 30 s after which most clients give a connection up.
	defaultSearchTimeout, maxSearchTimeout = 20 * time.Second, 5 * time.Minute
)

// SearchTimeout returns how long a request may wait for tiered storage: 0 if it searches no timestamp.
func SearchTimeout(req *kmsg.ListOffsetsRequest) time.Duration {
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			switch {
			case !searches(p.Timestamp):
			case req.Version < 10 || req.TimeoutMillis <= 0:
				return defaultSearchTimeout
			default:
				return min(millis(req.TimeoutMillis), maxSearchTimeout)
			}
		}
	}
	return 0
}

func searches(timestamp int64) bool { return timestamp >= 0 || timestamp == timeMax }

// mayWaitForStore also holds for a partition that is still local, since it can be evicted at any moment.
func (s *controlServer) mayWaitForStore(topic string, p *kmsg.ListOffsetsRequestTopicPartition) bool {
	if !searches(p.Timestamp) {
		return false
	}
	part, err := s.partition(topic, p.Partition)
	return err == nil && part.Tiers().Tiered
}

// searchRemote runs all searches. Their context ends after the timeout, or when the connection drains.
func (c *conn) searchRemote(ctx context.Context, timeout time.Duration, all []func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c.wg.Go(func() {
		select {
		case <-c.stop:
			cancel()
		case <-ctx.Done():
		}
	})
	var running errgroup.Group
	running.SetLimit(maxSearches)
	for _, search := range all {
		running.Go(func() error { search(ctx); return nil })
	}
	_ = running.Wait() // the errors are in the response
}
