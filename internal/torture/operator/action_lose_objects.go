//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"uuid"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// objects is a copy of a part of the store, by name.
type objects map[string][]byte

// loseObjects removes indexes, data or both of segments that the replicas still have.
func (o *operator) loseObjects(ctx context.Context) error {
	return o.harmStore(ctx, func(older, now objects) objects {
		suffix, spared := pick(o.rnd, []string{"", ".log", ".index"}), o.rnd.Int64N(3)
		maps.DeleteFunc(now, func(name string, _ []byte) bool {
			n, isSegment := remote.ParseName(path.Base(name))
			return isSegment && older[name] == nil && strings.HasSuffix(name, suffix) && n.Base%3 != spared
		})
		return now
	})
}

// revertStore puts an older copy of the store back, except for the other topics, which have evicted since.
func (o *operator) revertStore(ctx context.Context) error {
	return o.harmStore(ctx, func(older, _ objects) objects { return older })
}

// harmStore evicts a topic's first segments, copies the store, uploads more segments, and leaves in the
// store what harm returns. Every record must survive the next eviction.
func (o *operator) harmStore(ctx context.Context, harm func(older, now objects) objects) error {
	t, err := o.evictedTopic(ctx)
	if err != nil {
		return err
	}
	older, err := o.copyStore(ctx, t)
	if err = cmp.Or(err, o.command(ctx, "topic alter %s -c local.retention.bytes=-2", t.name), o.uploadSegments(ctx, t)); err != nil {
		return err
	}
	now, err := o.copyStore(ctx, t)
	left := harm(older, maps.Clone(now))
	if err = cmp.Or(err, o.replaceObjects(ctx, now, left)); err != nil {
		return err
	}
	if n := pick(o.rnd, o.Nodes()); o.rnd.IntN(2) == 0 { // its caches would hide the loss
		if err := cmp.Or(n.Halt(false, o.rnd), n.Start(), o.exercise(ctx, t)); err != nil {
			return err
		}
	} else if o.command(ctx, "cluster verify %s", t.name) == nil {
		return violates(successIsWhole, fmt.Errorf("cluster verify passes, although objects of %s are lost", t.name))
	}
	verify := func(ctx context.Context) error { return o.command(ctx, "cluster verify %s", t.name) }
	if o.rnd.IntN(2) == 0 {
		err := o.await(ctx, func(ctx context.Context) error {
			_ = o.command(ctx, "cluster verify %s --repair", t.name) // it also reports what it has repaired
			return verify(ctx)
		})
		if err != nil {
			return violates(remediesWork, err)
		}
	}
	if err := o.evict(ctx, t); err != nil {
		return err
	}
	return violates(recordsStay, cmp.Or(o.exercise(ctx, t), o.await(ctx, verify)))
}

// evictedTopic creates a topic whose records are only in the store. The inspection deletes it.
func (o *operator) evictedTopic(ctx context.Context) (*topic, error) {
	t := o.newTopic(o.TopicPrefix + "-evicted")
	t.partitions, t.deleting = 1, true
	err := o.command(ctx, "topic create %s -p 1 -r 3 -c retention.ms=-1 -c segment.ms=1000 -c remote.storage.enable=true -c raftsman.shared=%t", t.name, o.rnd.IntN(2) == 0)
	if err != nil {
		return nil, err
	}
	return t, cmp.Or(o.uploadSegments(ctx, t), o.evict(ctx, t))
}

// uploadSegments adds at least two segments of one record each.
func (o *operator) uploadSegments(ctx context.Context, t *topic) error {
	for range 2 + o.rnd.IntN(2) {
		if err := cmp.Or(o.exercise(ctx, t), o.awaitOffset(ctx, t, "uploaded", (*kadm.Client).ListLatestRemoteOffsets, t.ends()[0]-1)); err != nil {
			return err
		}
	}
	return nil
}

func (o *operator) evict(ctx context.Context, t *topic) error {
	return cmp.Or(o.command(ctx, "topic alter %s -c local.retention.bytes=0", t.name),
		o.awaitOffset(ctx, t, "evicted", (*kadm.Client).ListLocalLogStartOffsets, t.ends()[0]))
}

type offsetLister func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

// awaitOffset waits until list returns at least want for a topic's first partition.
func (o *operator) awaitOffset(ctx context.Context, t *topic, what string, list offsetLister, want int64) error {
	client, err := o.Kafka()
	if err != nil {
		return err
	}
	defer client.Close()
	return violates(requestsHold, o.await(ctx, func(ctx context.Context) error {
		found, err := list(kadm.NewClient(client), ctx, t.name)
		if got := found[t.name][0].Offset; got < want {
			err = errors.Join(err, fmt.Errorf("%s is %s up to offset %d, want %d", t.name, what, got, want))
		}
		return cmp.Or(err, found.Error())
	}))
}

// copyStore reads all objects except the segments of other topics.
func (o *operator) copyStore(ctx context.Context, t *topic) (objects, error) {
	client, err := o.Kafka()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(ctx, t.name)
	id, store, all := uuid.UUID(topics[t.name].ID).String(), o.Store().Objects, objects{}
	return all, cmp.Or(err, topics.Error(), store.List(ctx, "", func(name string, bytes int64) error {
		if _, isSegment := remote.ParseName(path.Base(name)); isSegment && !strings.Contains(name, id) {
			return nil
		}
		data, err := store.Get(ctx, name, bytes)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		all[name] = append([]byte{}, data...)
		return err
	}))
}

func (o *operator) replaceObjects(ctx context.Context, now, next objects) (err error) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if next[name] == nil {
			err = cmp.Or(err, o.Store().Objects.Delete(ctx, name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(next)) {
		err = cmp.Or(err, o.Store().Objects.Put(ctx, name, next[name]))
	}
	return err
}
