package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/pkg/election"
)

const (
	pageSize = 2000 // keys a request when everything is loaded
	// A view with more than largeView assignments rests gatherShare times as long as a batch took.
	largeView, gatherShare, maxGather = 2000, 10, time.Second

	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
)

var errBusy = errors.New("BUG: Store.Run is called twice, or after Close")

// Run follows etcd until ctx ends or Close is called, and keeps the copy on
// disk. It returns an error only when it can't begin. etcd may be away.
func (s *Store) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	s.mu.Lock()
	if s.running || s.closed || s.stopped != nil {
		s.mu.Unlock()
		return errBusy
	}
	stopped := make(chan struct{})
	s.running, s.stop, s.stopped = true, stop, stopped
	s.mu.Unlock()
	defer close(stopped)

	var saver sync.WaitGroup
	saver.Go(func() { s.keepSaved(ctx) })
	defer func() {
		saver.Wait()
		if err := s.saveLast(); err != nil {
			s.opts.Logger.Error("cannot write the local copy of the metadata", "err", err)
		}
	}()

	backoff := pace.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil {
		began := s.opts.Clock.Now()
		err := s.follow(ctx)
		was := s.setConnected(false)
		if ctx.Err() != nil {
			break
		}
		if was && s.opts.Clock.Now().Sub(began) > maxBackoff {
			backoff.Reset()
		}
		pause := backoff.Next()
		switch {
		case errors.Is(err, ErrFrozen):
			pause = s.opts.ProbeInterval // it was logged; look now and then
			if err := s.halt(ctx); err != nil {
				s.opts.Logger.Debug("cannot record the freeze in etcd", "err", err)
			}
		case errors.Is(err, errReload):
			s.opts.Logger.Info("reloading the metadata", "err", err)
		case s.awaySince.IsZero():
			s.awaySince = s.opts.Clock.Now()
			s.opts.Logger.Warn("etcd is unreachable; using the last known metadata and refusing changes",
				"revision", s.View().Revision, "err", err)
		}
		s.pause(ctx, pace.Jitter(pause))
	}
	return nil
}

func (s *Store) sleep(ctx context.Context, d time.Duration) {
	passed := make(chan struct{})
	stop := s.opts.Clock.AfterFunc(d, func() { close(passed) })
	defer stop()
	select {
	case <-passed:
	case <-ctx.Done():
	}
}

// errReload ends a watch that can't go on where it was.
var errReload = errors.New("the watch ended")

// errHangs ends a watch that may be with a member of etcd that tells nothing.
var errHangs = errors.New("an etcd member does not respond")

// follow loads everything and watches until something is wrong.
func (s *Store) follow(ctx context.Context) error {
	if _, err := s.look(ctx); err != nil { // cheap, and while frozen all there is
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lost := make(chan error, 1)
	var prober sync.WaitGroup
	defer prober.Wait()
	defer cancel()
	prober.Go(func() { // before anything is read, so that no change of etcd is missed
		lost <- s.disconnection(ctx)
		cancel()
	})
	rev, err := s.load(ctx)
	if err != nil {
		return err
	}
	for {
		err := s.watch(ctx, rev)
		select {
		case err := <-lost:
			return err
		default:
		}
		if !errors.Is(err, errHangs) {
			return err
		}
		rev = s.View().Revision
	}
}

// watch follows the changes after rev until something is wrong.
func (s *Store) watch(ctx context.Context, rev int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	broken := make(chan error, 1)
	var prober sync.WaitGroup
	defer prober.Wait()
	defer cancel()
	prober.Go(func() {
		broken <- s.probe(ctx)
		cancel() // Watch itself waits for etcd's answer
	})

	watch := s.opts.Client.Watch(election.OwnStream(ctx, "view"), s.keys.base,
		clientv3.WithPrefix(), clientv3.WithRev(rev+1))
	if ctx.Err() == nil {
		s.setConnected(true)
		s.noteBack(rev)
	}
	// Each batch wakes all consumers of views. While batches take long, events gather, so that many
	// of them share that work.
	var (
		events  []*clientv3.Event
		resting <-chan time.Time
	)
	for {
		select {
		case err := <-broken:
			return err
		case <-resting:
			resting = nil
		case resp, ok := <-watch:
			if !ok {
				select {
				case err := <-broken:
					return err
				default:
					return fmt.Errorf("%w: its channel was closed", errReload)
				}
			}
			if err := resp.Err(); err != nil { // compacted, no leader, cancelled
				return fmt.Errorf("%w: %w", errReload, err)
			}
			if resp.Header.ClusterId != s.View().EtcdClusterID {
				return fmt.Errorf("%w: it came from another etcd", errReload)
			}
			events = append(events, resp.Events...)
		}
		if resting != nil || len(events) == 0 {
			continue
		}
		began := time.Now()
		if err := s.take(events); err != nil {
			return err
		}
		if events = nil; s.View().Assignments.Len() > largeView {
			resting = time.After(min(gatherShare*time.Since(began), maxGather))
		}
	}
}

// noteBack logs that etcd is back, if it was logged that it is away.
func (s *Store) noteBack(revision int64) {
	if s.awaySince.IsZero() {
		return
	}
	s.opts.Logger.Info("etcd is back", "revision", revision,
		"after", s.opts.Clock.Now().Sub(s.awaySince).Round(time.Millisecond))
	s.awaySince = time.Time{}
}

// disconnection returns when no member of etcd is connected any more. What
// answers after that may be an etcd that was restored meanwhile, and may have
// been written to by others since: only loading everything tells.
func (s *Store) disconnection(ctx context.Context) error {
	s.opts.Client.ActiveConnection().WaitForStateChange(ctx, connectivity.Ready)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w: the connection to etcd was lost", errReload)
}

// probe asks etcd now and then whether it is there and still the same. The
// watch does not tell: the client resumes it silently, even on an etcd that
// will reach the wanted revision only in some days.
func (s *Store) probe(ctx context.Context) error {
	for {
		s.sleep(ctx, s.opts.ProbeInterval)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		asked := s.opts.Clock.Now()
		again, err := s.look(ctx)
		if err != nil {
			return err
		}
		if again {
			return errHangs
		}
		s.noteSeen(asked)
	}
}

// ask reads from etcd. A request that has failed, or has no answer after half of
// its time, is sent once more for each member: the client takes them in turn, but
// for everybody's requests, so that the next one alone could meet the same member.
// again says that one of these was answered first.
func (s *Store) ask(ctx context.Context, read clientv3.Op) (resp clientv3.OpResponse, again bool, err error) {
	type answer struct {
		resp  clientv3.OpResponse
		again bool
		err   error
	}
	ctx, cancel := context.WithTimeout(ctx, s.opts.RequestTimeout)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	late := make(chan struct{})
	stop := s.opts.Clock.AfterFunc(s.opts.RequestTimeout/2, func() { close(late) })
	defer stop()
	more := len(s.opts.Client.Endpoints())
	if more == 1 {
		more = 0 // there is no other
	}
	answers := make(chan answer, 1+more)
	send := func(again bool) {
		asking.Go(func() {
			resp, err := s.opts.Client.Do(ctx, read)
			answers <- answer{resp, again, err}
		})
	}
	send(false)
	for pending := 1; ; {
		select {
		case a := <-answers:
			pending--
			if a.err == nil || pending+more == 0 {
				return a.resp, a.again, a.err
			}
		case <-late:
			late = nil
		}
		for ; more > 0; more-- {
			pending++
			send(true)
		}
	}
}

// look reads meta and judges the answer. again is that of ask.
func (s *Store) look(ctx context.Context) (again bool, err error) {
	asked := s.recall()
	got, again, err := s.ask(ctx, clientv3.OpTxn(nil, []clientv3.Op{
		clientv3.OpGet(s.keys.Meta()), clientv3.OpGet(s.keys.ProducerIDs()),
		clientv3.OpGet(s.keys.ReplicaIDs()), clientv3.OpGet(s.keys.NodeIDs())}, nil))
	if err != nil {
		return again, fmt.Errorf("ask etcd for %s: %w", s.keys.Meta(), s.refused(err, clientv3.OpGet(s.keys.Meta())))
	}
	resp := got.Txn()
	seen := sighting{etcdID: resp.Header.ClusterId, revision: resp.Header.Revision, counters: map[string]Counter{}}
	for i, r := range resp.Responses {
		kvs := r.GetResponseRange().Kvs
		switch {
		case len(kvs) == 0:
		case i == 0:
			if seen.meta, err = s.decodeMeta(kvs[0]); err != nil {
				return again, err
			}
		default:
			// One that makes no sense is somebody's mistake, not another etcd.
			if c, err := decode(kvs[0].Value, (*Counter).check); err == nil {
				c.ModRevision = kvs[0].ModRevision
				seen.counters[s.keys.relative(kvs[0].Key)] = c
			}
		}
	}
	return again, s.see(asked, seen)
}

// decodeMeta reads meta. One that makes no sense is taken for the one that was
// there before.
func (s *Store) decodeMeta(kv *mvccpb.KeyValue) (*Meta, error) {
	m, err := decode(kv.Value, (*Meta).check)
	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if kv.ModRevision >= s.items["meta"].modRevision { // else the watch has overtaken this read
			s.report("meta", fromKV(kv), err)
		}
		if s.memory.meta == nil {
			return nil, fmt.Errorf("%s is invalid: %w", s.keys.Meta(), err)
		}
		m = *s.memory.meta
	}
	m.CreateRevision, m.ModRevision = kv.CreateRevision, kv.ModRevision
	return &m, nil
}

func fromKV(kv *mvccpb.KeyValue) item {
	return item{value: kv.Value, createRevision: kv.CreateRevision, modRevision: kv.ModRevision, lease: kv.Lease}
}

// load reads everything at one revision, which it returns, and publishes it,
// unless etcd does not hold what it held.
func (s *Store) load(ctx context.Context) (int64, error) {
	items := map[string]item{}
	var rev int64
	var seen sighting
	for from, end := s.keys.base, clientv3.GetPrefixRangeEnd(s.keys.base); ; {
		opts := []clientv3.OpOption{clientv3.WithRange(end), clientv3.WithLimit(pageSize)}
		if rev > 0 {
			opts = append(opts, clientv3.WithRev(rev))
		}
		got, _, err := s.ask(ctx, clientv3.OpGet(from, opts...))
		if err != nil {
			return 0, fmt.Errorf("load the metadata: %w", s.refused(err, clientv3.OpGet(from)))
		}
		resp := got.Get()
		if rev == 0 {
			rev = resp.Header.Revision
			seen.etcdID, seen.revision = resp.Header.ClusterId, rev
		} else if resp.Header.ClusterId != seen.etcdID {
			return 0, fmt.Errorf("%w: two etcd clusters answer", errReload)
		}
		for _, kv := range resp.Kvs {
			rel := s.keys.relative(kv.Key)
			items[rel] = fromKV(kv)
			if rel == "meta" {
				if seen.meta, err = s.decodeMeta(kv); err != nil {
					return 0, err
				}
			}
		}
		if !resp.More || len(resp.Kvs) == 0 {
			break
		}
		from = string(resp.Kvs[len(resp.Kvs)-1].Key) + "\x00"
	}
	// Nobody else changes what is remembered, but anybody may have frozen it.
	seen.items, seen.at = items, s.opts.Clock.Now()
	asked := s.recall()
	asked.items = s.items // which only this goroutine changes
	if err := s.see(asked, seen); err != nil {
		return 0, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if reason, _ := judge(s.memory, seen); reason != "" {
		return 0, fmt.Errorf("%w: %s", ErrFrozen, reason)
	}
	d := reload(s.keys, s.view.Load(), s.report)
	d.loadLevel(items)
	rest := d.putAssignments(items, s.items)
	slices.Sort(rest) // the pages of a status come before its marker
	for _, rel := range rest {
		it := items[rel]
		d.put(rel, it)
		_, broken := d.next.Broken[rel]
		items[rel] = it.after(s.items[rel], broken)
	}
	d.joinPages()
	kept := d.keepGone(s.missingLocked(items, seen.at), s.epochLocked())
	s.reportGone(kept)
	maps.Copy(items, kept)
	d.next.Source, d.next.EtcdClusterID, d.next.Revision, d.next.Loaded = SourceEtcd, seen.etcdID, rev, rev
	d.next.Frozen = d.next.halted()
	s.noteLocked(d.next.Frozen)
	s.replaceItemsLocked(items)
	s.rememberLocked(d.next)
	s.publishLocked(d.next)
	return rev, nil
}

// take publishes a batch of changes. The view's revision is that of its newest
// change: the header's is the member's own, which after a reconnection may be
// one that lags.
func (s *Store) take(events []*clientv3.Event) error {
	if len(events) == 0 {
		return nil
	}
	s.mu.Lock()
	old := s.view.Load()
	rev := old.Revision
	d := revise(s.keys, old, s.report)
	changed, gone := map[string]item{}, s.goneLocked()
	for _, ev := range events {
		rel := s.keys.relative(ev.Kv.Key)
		was, known := changed[rel]
		if !known {
			was = s.items[rel]
		}
		if ev.Type == mvccpb.DELETE {
			d.delete(rel)
			d.noteServed(parseKey(rel), ev.Kv.ModRevision)
			changed[rel] = was
			gone[rel] = was
		} else {
			it := fromKV(ev.Kv)
			d.put(rel, it)
			_, broken := d.next.Broken[rel]
			changed[rel] = it.after(was, broken)
			delete(gone, rel)
		}
		rev = max(rev, ev.Kv.ModRevision)
	}
	d.joinPages()
	kept := d.keepGone(gone, s.epochLocked())
	d.next.Revision = rev
	d.next.Frozen = d.next.halted()
	// Meta that goes or is made anew freezes, and so does a number that went back;
	// nothing of this batch is taken in then, since what was deleted with meta is not
	// to be believed.
	seen := sighting{etcdID: d.next.EtcdClusterID, revision: rev, meta: d.next.Meta, counters: d.next.counters()}
	was := s.memory
	was.counters = old.counters()
	reason, sticky := judge(was, seen)
	if lost := lostCounter(gone, s.items); reason == "" && lost != "" {
		reason, sticky = "etcd has lost the key "+lost, true
	}
	if reason != "" {
		s.mu.Unlock()
		s.freeze(reason, sticky)
		return fmt.Errorf("%w: %s", ErrFrozen, reason)
	}
	defer s.mu.Unlock()
	s.noteLocked(d.next.Frozen)
	s.reportGone(kept)
	s.putItemsLocked(changed)
	for rel := range gone {
		s.deleteItemLocked(rel)
	}
	s.putItemsLocked(kept)
	s.rememberLocked(d.next)
	s.publishLocked(d.next)
	return nil
}
