package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"uuid"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// CreateMirror stores a new mirror. It returns the revision from which on a view contains it.
func (s *Store) CreateMirror(ctx context.Context, name string, m Mirror) (int64, error) {
	if err := cmp.Or(s.View().MirrorLevel(), ValidateMirrorName(name)); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrInvalidMirror, err)
	}
	return s.writeMirror(ctx, name, func(v *View, last Mirror) (Mirror, error) {
		if last.ID != "" {
			return last, ErrMirrorExists
		}
		return v.changeMirror(name, Mirror{ID: uuid.New().String()}, m)
	})
}

// CanCreateMirror returns why CreateMirror would refuse a definition under a free name.
func (v *View) CanCreateMirror(name string, m Mirror) error {
	_, err := v.changeMirror(name, Mirror{}, m)
	return err
}

// EditMirror lets change alter a copy of a mirror's last valid value, and stores it. change may be
// called more than once.
func (s *Store) EditMirror(ctx context.Context, name string, change func(*Mirror) error) (int64, error) {
	return s.writeMirror(ctx, name, func(v *View, last Mirror) (Mirror, error) {
		if last.ID == "" {
			return last, ErrMirrorUnknown
		}
		next := last.clone()
		if err := change(&next); err != nil {
			return last, err
		}
		return v.changeMirror(name, last, next)
	})
}

func (s *Store) writeMirror(ctx context.Context, name string, next func(*View, Mirror) (Mirror, error)) (int64, error) {
	key := s.keys.Mirror(name)
	edits := []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		v, err := s.awaitMirror(ctx, name, modRevision(kv))
		if err != nil {
			return nil, err
		}
		var m Mirror
		if kv != nil {
			m = v.Mirrors[name]
		}
		if m, err = next(v, m); err != nil {
			return nil, err
		}
		value, err := Encode(m)
		return []clientv3.Op{clientv3.OpPut(key, string(value))}, err
	}}}
	rev := s.many(ctx, edits, nil)
	return rev, edits[0].err
}

// awaitMirror returns a view that has reached a revision, and in which no put of the mirror waits for the controller.
func (s *Store) awaitMirror(ctx context.Context, name string, rev int64) (*View, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.RequestTimeout)
	defer cancel()
	v, err := s.WaitFor(ctx, func(v *View) bool {
		_, pending := v.MirrorFlaw(name)
		return v.Revision >= rev && !pending
	})
	if err != nil {
		return nil, unavailable(fmt.Errorf("the last change of %s has not been applied yet: %w", s.keys.Mirror(name), err))
	}
	return v, nil
}

// DeleteMirror removes a mirror whose topics are all promoted or deleted.
func (s *Store) DeleteMirror(ctx context.Context, name string) (int64, error) {
	for {
		cur, err := s.get(ctx, clientv3.OpGet(s.keys.Mirror(name)),
			clientv3.OpGet(s.keys.Topic(""), clientv3.WithLastRev()...), clientv3.OpGet(s.keys.Deleted(""), clientv3.WithLastRev()...))
		if err != nil {
			return 0, err
		}
		at := modRevision(cur.first(0))
		v, err := s.awaitMirror(ctx, name, max(at, modRevision(cur.first(1)), modRevision(cur.first(2))))
		if err != nil {
			return 0, err
		}
		if at == 0 && len(v.MirrorTopics(name)) == 0 {
			return 0, ErrMirrorUnknown
		}
		b, err := s.releaseMirror(ctx, v, name, at, nil)
		if err != nil {
			return 0, err
		}
		if res, err := s.txn(ctx, b.cmps, b.ops, nil); err != nil || res.ok {
			return res.revision, err
		}
	}
}

// releaseMirror detaches a mirror's promoted topics, and returns the transaction that deletes its key at
// a revision. That fails if a topic was created after the view.
func (s *Store) releaseMirror(ctx context.Context, v *View, name string, rev int64, also conditions) (b batch, _ error) {
	var topics []TopicName
	for _, topic := range v.MirrorTopics(name) {
		t := v.Topics.Get(topic)
		if t.Mirror.Active() {
			return b, fmt.Errorf("%w: topic %s is not promoted; promote the mirror first, or pause it and delete its topics", ErrMirrorBusy, topic)
		}
		if why, broken := v.Broken[Keys{}.Topic(topic)]; broken {
			return b, fmt.Errorf("%w: correct %s first: %s", ErrMirrorBusy, s.keys.Topic(topic), why)
		}
		topics = append(topics, TopicName{topic, t.ID})
	}
	errs, _ := s.editTopics(ctx, "detach topic", topics, func(_ int, t *Topic) error {
		t.Mirror = t.Mirror.Detached()
		return nil
	}, also)
	b.delete(s.keys.Mirror(name), rev)
	b.cmps = append(b.cmps, clientv3.Compare(clientv3.CreateRevision(s.keys.Topic("")), "<", v.Revision+1).WithPrefix())
	return b, cmp.Or(slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, ErrTopicUnknown) })...)
}

// A MirrorWriter makes the controller's changes for one mirror. They fail with ErrConflict once the
// mirror's key has changed, so none of them can overtake a pause, resume or delete.
type MirrorWriter struct {
	f   *Fenced
	key string
	rev int64
}

// Mirror returns the writer for a mirror as a view has it.
func (f *Fenced) Mirror(v *View, name string) MirrorWriter {
	w := MirrorWriter{f, f.s.keys.Mirror(name), v.Mirrors[name].ModRevision}
	if why, _ := v.MirrorFlaw(name); why != "" || w.rev == 0 {
		w.rev = -1 // no key has it
	}
	return w
}

// Put replaces the mirror's value.
func (w MirrorWriter) Put(ctx context.Context, m Mirror) (int64, error) {
	var b batch
	if err := b.put(w.key, w.rev, m); err != nil {
		return 0, err
	}
	return w.f.commit(ctx, b, 0)
}

// CreateTopics is like Store.CreateTopics.
func (w MirrorWriter) CreateTopics(ctx context.Context, topics []NewTopic) ([]error, int64) {
	_, errs, rev := w.f.s.createTopics(ctx, topics, func(ctx context.Context, edits []*edit) ([]clientv3.Cmp, error) {
		fence, err := w.fence(ctx, edits)
		if err != nil {
			return nil, err
		}
		unique, err := w.f.s.collisions(ctx, edits)
		return append(fence, unique...), err
	})
	return errs, rev
}

// EditTopics is like Store.EditTopics. It leaves promoted topics alone.
func (w MirrorWriter) EditTopics(ctx context.Context, topics []TopicName, change func(i int, t *Topic) error) ([]error, int64) {
	return w.f.s.editTopics(ctx, "update topic", topics, func(i int, t *Topic) error {
		if !t.Mirror.Active() {
			return nil
		}
		return change(i, t)
	}, w.fence)
}

// fence returns the writer's conditions, or why they no longer hold.
func (w MirrorWriter) fence(ctx context.Context, _ []*edit) ([]clientv3.Cmp, error) {
	var b batch
	b.expect(w.key, w.rev)
	_, err := w.f.commit(ctx, b, 0)
	return append(b.cmps, w.f.token.Compare()), err
}
