package kafka

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// maxAutoCreate bounds the topics that are being created because clients asked for
// their metadata. Others are created when somebody asks again.
const maxAutoCreate = 100

// creations are the topics that are being created because somebody asked for them.
type creations struct {
	mu     sync.Mutex
	closed bool
	wg     sync.WaitGroup
	ctx    context.Context // of the creations
	cancel context.CancelFunc
	busy   map[string]*creation
}

// creation is one topic's. err is there when done is closed.
type creation struct {
	done chan struct{}
	err  error
}

func newCreations() *creations {
	c := &creations{busy: make(map[string]*creation)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// begin has create make those of some topics for which there is room, and lists the
// creations; nil where there was none.
func (c *creations) begin(names []string, create func(ctx context.Context, names []string) []error) (under []*creation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	under = make([]*creation, len(names))
	var fresh []string
	var begun []*creation
	for i, name := range names {
		under[i] = c.busy[name]
		if under[i] != nil || c.closed || len(c.busy) >= maxAutoCreate {
			continue
		}
		one := &creation{done: make(chan struct{})}
		c.busy[name] = one
		under[i] = one
		fresh = append(fresh, name)
		begun = append(begun, one)
	}
	if len(fresh) > 0 {
		c.wg.Go(func() {
			errs := create(c.ctx, fresh)
			c.mu.Lock()
			defer c.mu.Unlock()
			for i, one := range begun {
				delete(c.busy, fresh[i])
				one.err = errs[i]
				close(one.done)
			}
		})
	}
	return under
}

// close ends the creations under way, begins no more, and waits for them.
func (c *creations) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.wg.Wait()
}

// autoCreate has the unknown ones of some topics created and waits for them, and
// returns those that are still unknown with what to answer. Kafka does not wait; a
// group's member that is told of no partitions may never ask again (kafka-go). But
// whoever asks for a topic that was deleted is told at once that it is gone, and not
// of the one that takes its place.
func (s *controlServer) autoCreate(ctx context.Context, x *exchange, names []string) map[string]error {
	var unknown []string
	tried := make(map[string]error)
	for _, name := range names {
		_, twice := tried[name]
		reserved := backend.InternalTopic(name) || s.reservedForRegistry(name)
		if twice || reserved || !validTopic(name) {
			continue
		}
		if _, ok := s.backend.Topic(name); ok {
			continue
		}
		tried[name] = kerr.UnknownTopicOrPartition
		if x.mutations().Charge(0) == 0 { // else the client asks again
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return tried
	}
	x.mutations().Charge(float64(len(unknown)) * float64(s.backend.Defaults().Partitions))
	ctx, cancel := context.WithTimeout(ctx, s.opts.Limits.MetadataWait)
	defer cancel()
	waited := make(map[string]error)
	for i, under := range s.creations.begin(unknown, func(ctx context.Context, names []string) []error {
		return s.createAsked(ctx, x, names)
	}) {
		if under == nil || s.backend.WasDeleted(unknown[i]) {
			continue
		}
		select {
		case <-under.done:
			tried[unknown[i]] = x.creationError(under.err)
			if under.err == nil {
				delete(tried, unknown[i])
				waited[unknown[i]] = nil
			}
		case <-x.conn.stop:
		case <-ctx.Done():
		}
	}
	if len(waited) > 0 {
		s.awaitLeaders(ctx, x, waited)
	}
	return tried
}

// creationError is what a client is told that has waited for a topic: an error
// that it retries, if the same may succeed later.
func (x *exchange) creationError(err error) error {
	if errors.Is(err, kerr.InvalidReplicationFactor) && !x.fromOwnClient() { // commands report the cause
		return kerr.UnknownTopicOrPartition // more nodes may start
	}
	if code := codeOf(err); code != kerr.UnknownTopicOrPartition.Code && kerr.IsRetriable(kerr.ErrorForCode(code)) {
		return kerr.LeaderNotAvailable
	}
	return err
}

// createAsked creates topics of which clients have asked for the metadata.
func (s *controlServer) createAsked(ctx context.Context, x *exchange, names []string) []error {
	ctx, cancel := context.WithTimeout(budget.WithCreator(ctx, x.creator()), s.opts.Limits.ProduceTimeout)
	defer cancel()
	defaults := s.backend.Defaults()
	specs := make([]backend.CreateTopicSpec, len(names))
	for i, name := range names {
		specs[i] = backend.CreateTopicSpec{Name: name, Partitions: defaults.Partitions, ReplicationFactor: defaults.ReplicationFactor, Automatic: true}
	}
	errs := make([]error, len(names))
	for i, made := range s.backend.CreateTopics(ctx, specs) {
		errs[i] = made.Err
		x.auditChange(auth.Topic(names[i]), "created automatically", made.Err)
		if errors.Is(made.Err, kerr.TopicAlreadyExists) {
			errs[i] = nil
		}
		if errs[i] != nil && !errors.Is(errs[i], context.Canceled) && s.noise.allow(x.api.name+" "+names[i]) {
			s.log.Warn("cannot create a topic that a client requested", "topic", names[i], "err", errs[i])
		}
	}
	return errs
}

// awaitLeaders waits until the created topics have live leaders, at most for
// Limits.CreateWait.
func (s *controlServer) awaitLeaders(ctx context.Context, x *exchange, created map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Limits.CreateWait)
	defer cancel()
	for {
		changed := s.backend.TopicsChanged()
		live := s.live(x.conn.listener)
		led := true
		for name, err := range created {
			if err == nil {
				t, ok := s.backend.Topic(name)
				led = led && ok
				for _, p := range t.Partitions {
					led = led && live.has(p.Leader)
				}
			}
		}
		if led {
			return
		}
		select {
		case <-changed:
		case <-x.conn.stop:
			return
		case <-ctx.Done():
			return
		}
	}
}
