package dashboard

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/cluster"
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
	message message // without items
	items   items
}

func (d *Dashboard) topicState() topicState {
	look := d.opts.Look()
	all := build(look, "", nil, nil)
	maps.DeleteFunc(all, func(key string, _ []byte) bool {
		return !strings.HasPrefix(key, "topic/") && !strings.HasPrefix(key, "p/")
	})
	all.put("cluster", map[string]any{"node": d.opts.Node(), "cluster": look.Name})
	return topicState{message{Reset: true, Now: d.opts.Now().UnixMilli(), Within: topicStateEvery.Milliseconds(), Page: d.page}, all}
}
