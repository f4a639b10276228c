package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// keyScanTimeout leaves the rest of actionTimeout for writing.
const keyScanTimeout = 12 * time.Second

// tombstonePartitions returns where a tombstone without a partition has to go. Without any, it goes where Java's
// client puts its key, and the warning says why.
func (c *call) tombstonePartitions(ctx context.Context, r *kgo.Record) (partitions []int32, warning string, _ error) {
	const fallback = ", so the tombstone went to the partition that Java's client chooses."
	if !c.d.viewer(ctx).sees(auth.Read, auth.Topic(r.Topic)) {
		return nil, "You may not read the topic to find the key" + fallback + " Other clients may have put the key elsewhere.", nil
	}
	ctx, cancel := context.WithTimeout(ctx, keyScanTimeout)
	defer cancel()
	partitions, err := c.d.partitionsOfKey(ctx, r.Topic, r.Key)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("the topic could not be read within %v", keyScanTimeout)
	}
	if err != nil {
		return nil, "", notAttempted{fmt.Errorf("find the key's partition: %w; search for the key and choose its partition", err)}
	}
	if len(partitions) == 0 {
		warning = "No record has this key" + fallback
	}
	return partitions, warning, nil
}

// partitionsOfKey reads a topic for the partitions in which a key has a value. Clients differ in where they put a
// key, and new partitions move it. It fails unless it has checked all records before ctx ends.
func (d *Dashboard) partitionsOfKey(ctx context.Context, topic string, key []byte) ([]int32, error) {
	s, err := d.kafka.openScan(ctx, &searchRequest{Topic: topic, Committed: new(false)}, clientutil.Where{Kind: clientutil.ToEarliest})
	if err != nil {
		return nil, err
	}
	defer s.client.Close()
	select {
	case d.scanning <- struct{}{}:
		defer func() { <-d.scanning }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	found := make(map[int32]bool)
	take := func(r *kgo.Record) bool {
		if r.Value != nil && r.Key != nil && bytes.Equal(r.Key, key) {
			found[r.Partition] = true
		}
		return true
	}
	for len(s.unread()) > 0 {
		failed := s.read(ctx, take)
		if errors.As(failed, new(unknownError)) {
			return nil, failed
		}
		err = d.charge(ctx, auth.ConsumerByteRate, s.fetched)
		if err == nil && (failed != nil || s.fetched == 0) { // an election, or a download from tiered storage
			err = pace.Sleep(ctx, searchPause)
		}
		if err != nil {
			return nil, cmp.Or(failed, err)
		}
		for p := range found {
			s.next[p] = s.end[p]
		}
	}
	return slices.Sorted(maps.Keys(found)), nil
}
