package dashboard

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// recordCounts are the numbers of offsets that topics hold. A topic whose count is not known is missing.
type recordCounts map[string]int64

// counts asks for the offsets of at most maxRows partitions.
func (k *kafkaSide) counts(ctx context.Context, v *cluster.View) (any, error) {
	var names []string
	room := int32(maxRows)
	for _, name := range v.TopicNames() {
		if n := v.Topics.Get(name).Partitions; n <= min(room, maxOffsets) {
			names, room = append(names, name), room-n
		}
	}
	counts := make(recordCounts)
	adm, err := k.admin()
	if err != nil || len(names) == 0 {
		return counts, err
	}
	starts, ends := clientutil.StartsAndEnds(ctx, adm, names)
	for _, name := range names {
		for p := range v.Topics.Get(name).Partitions {
			start, end := clientutil.Offset(starts, name, p), clientutil.Offset(ends, name, p)
			if start == nil || end == nil {
				delete(counts, name)
				break
			}
			counts[name] += max(*end-*start, 0)
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) { // other viewers must not share this
		return nil, ctx.Err()
	}
	return counts, nil
}

// topicStateEvery is how often a page asks for the topicState.
const topicStateEvery = 2 * time.Second

// topicState is the state for viewers who may not describe the cluster: only topics and partitions.
type topicState struct {
	message    message            // without items
	items      items              // without partitions
	partitions []health.Partition // all: they are limited for each viewer
}

// topicState has the partitions of one topic, or with "" of all.
func (d *Dashboard) topicState(only string) topicState {
	look := d.opts.Look()
	s := topicState{
		message:    message{Reset: true, Now: d.opts.Now().UnixMilli(), Within: topicStateEvery.Milliseconds(), Page: d.page},
		items:      make(items),
		partitions: look.Partitions,
	}
	if only != "" {
		s.partitions = slices.DeleteFunc(slices.Clone(s.partitions), func(p health.Partition) bool { return p.Topic != only })
		return s
	}
	for name, row := range topicRows(look) {
		s.items.put("topic/"+name, row)
	}
	s.items.put("cluster", map[string]any{"node": d.opts.Node(), "cluster": look.Name, "detached": look.detached()})
	return s
}

func (v *viewer) topicState(s topicState) message {
	visible := v.items(s.items)
	hidden := func(p health.Partition) bool { return !v.sees(auth.Describe, auth.Topic(p.Topic)) }
	visible.putPartitions(slices.DeleteFunc(slices.Clone(s.partitions), hidden))
	s.message.Set = whole(visible)
	return s.message
}
