package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/config"
)

// maxOverwritten bounds the reads of one key's history.
const maxOverwritten = 256

// topicHistory is what preceded an operator's put of a topic. A put can overwrite another before
// the controller has applied that, and neither may be lost.
type topicHistory struct {
	last        Topic              // the last complete value; zero for a new topic
	overwritten []*mvccpb.KeyValue // the puts since then, newest first
	truncated   bool               // there may have been more
}

// readHistory reads the earlier revisions of a topic's key, back to its last complete value. If etcd
// has none, that of the view counts.
func (f *Fenced) readHistory(ctx context.Context, kv *mvccpb.KeyValue, viewed Topic, level Level) (topicHistory, error) {
	h := topicHistory{last: viewed}
	truncated, err := f.walkBack(ctx, kv, func(kv *mvccpb.KeyValue) bool {
		if t, err := decodeTopic(kv); err == nil && checkTopicFields(kv.Value) == nil {
			if h.last = t; t.ID == viewed.ID && t.Mirror.reverts(viewed.Mirror) {
				h.last.Mirror = viewed.Mirror
			}
			return false
		}
		if level.converts(kv.ModRevision) || checkPlainTopic(kv.Value) == nil {
			h.overwritten = append(h.overwritten, kv)
		}
		return true
	})
	h.truncated = truncated
	return h, err
}

// walkBack visits a key's earlier revisions, newest first, until visit returns false. truncated says
// that the history is compacted or too long.
func (f *Fenced) walkBack(ctx context.Context, kv *mvccpb.KeyValue, visit func(*mvccpb.KeyValue) bool) (truncated bool, _ error) {
	for reads := 0; kv.Version > 1; reads++ {
		readCtx, cancel := context.WithTimeout(ctx, f.s.opts.RequestTimeout)
		resp, err := f.s.opts.Client.Get(readCtx, string(kv.Key), clientv3.WithRev(kv.ModRevision-1))
		cancel()
		if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
			return false, unavailable(err)
		}
		if truncated = err != nil || len(resp.Kvs) == 0 || reads == maxOverwritten; truncated {
			break
		}
		if kv = resp.Kvs[0]; !visit(kv) {
			break
		}
	}
	return truncated, nil
}

// merge combines the overwritten puts into one, and says why it has left any out.
func (h topicHistory) merge(name string, defaults Defaults) (merged typedTopic, skipped error) {
	if h.truncated {
		skipped = errors.New("the key's history is compacted or too long")
	}
	for _, kv := range slices.Backward(h.overwritten) {
		put, err := parseTopic(kv.Value)
		if err == nil {
			_, _, err = put.after(merged).apply(name, h.last, defaults)
		}
		switch {
		case put.Delete && h.last.ID == "":
			merged = typedTopic{}
		case put.Delete:
			skipped = errors.Join(skipped, errors.New(`a later put has cancelled "delete"`))
		case err != nil:
			skipped = errors.Join(skipped, err)
		default:
			merged = put.after(merged)
		}
	}
	return merged, skipped
}

// protectedAt returns the revision of the first valid put that protects a topic which existed without that, or else 0.
func (h topicHistory) protectedAt(name string, latest *mvccpb.KeyValue, defaults Defaults) (revision int64) {
	if h.last.ID == "" || config.Protected(h.last.Config) {
		return 0
	}
	for _, kv := range slices.Insert(slices.Clone(h.overwritten), 0, latest) { // newest first
		t, _, err := completeTopic(name, kv.Value, h.last, defaults)
		if err == nil && config.Protected(t.Config) {
			revision = kv.ModRevision
		}
	}
	return revision
}

// after fills in what a put leaves out from an earlier put.
func (typed typedTopic) after(earlier typedTopic) typedTopic {
	typed.Partitions = cmp.Or(typed.Partitions, earlier.Partitions)
	typed.ReplicationFactor = cmp.Or(typed.ReplicationFactor, earlier.ReplicationFactor)
	if m := earlier.Mirror; m != nil && m.State == TopicPromoted {
		typed.Mirror = m
	}
	if typed.Replicas == nil {
		typed.Replicas = earlier.Replicas
	}
	settings := make(map[string]json.RawMessage)
	maps.Copy(settings, earlier.Config)
	maps.Copy(settings, typed.Config)
	typed.Config = settings
	return typed
}
