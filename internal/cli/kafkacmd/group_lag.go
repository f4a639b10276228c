package kafkacmd

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// addLags completes groups with how many records they have not committed yet. All
// are asked for at once; what can't be told stays open.
func addLags(ctx context.Context, adm *kadm.Client, groups []listedGroup) {
	if len(groups) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Group
	}
	committed := adm.FetchManyOffsets(ctx, names...)
	topics := make(map[string]bool)
	for _, resp := range committed {
		for topic := range resp.Fetched {
			topics[topic] = true
		}
	}
	var ends kadm.ListedOffsets
	if len(topics) > 0 { // none would mean all
		ends, _ = adm.ListEndOffsets(ctx, slices.Collect(maps.Keys(topics))...)
	}
	for i := range groups {
		if resp, ok := committed[groups[i].Group]; ok && resp.Err == nil {
			groups[i].Lag = totalLag(resp.Fetched, ends)
		}
	}
}

// totalLag adds up what lies behind committed offsets; nil when an end is missing.
func totalLag(committed kadm.OffsetResponses, ends kadm.ListedOffsets) *int64 {
	var lag int64
	for topic, partitions := range committed {
		if gone, _ := ends.Lookup(topic, -1); errors.Is(gone.Err, kerr.UnknownTopicOrPartition) {
			continue // deleted
		}
		for index, o := range partitions {
			if o.At < 0 {
				continue
			}
			end := offsetOf(ends, topic, index)
			if o.Err != nil || end == nil {
				return nil
			}
			lag += max(*end-o.At, 0)
		}
	}
	return &lag
}
