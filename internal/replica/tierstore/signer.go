package tierstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

const (
	// signPoll is how often the watcher lists the signs.
	signPoll = 5 * time.Second
	// replyWait gives a watcher time to see a sign and to reply.
	replyWait = 2 * signPoll
	// maxRenewPause is the longest that a cluster changes its store under one sign.
	maxRenewPause = 10 * time.Minute
	// crowded is the number of signs from which only starts and conflicts add more, as in a locked bucket.
	crowded      = 64
	leaveTimeout = 2 * time.Second
)

var errNoMetadata = errors.New("the node has not loaded the metadata from etcd since its start")

// A signer writes and reads the signs on one node, and tells the gate what follows from them.
type signer struct {
	*Service
	used    atomic.Bool // the node has worked in the store since the newest sign
	doubted atomic.Bool // the gate has listed something unexpected

	turn      turn      // guards the fields below
	loaded    time.Time // when the first view came from etcd
	inherited string    // the newest token in that view, which a clone has too
	drew      string    // the last token that this process drew

	known     cluster.StoreSigns
	claim     string
	changedAt time.Time // of known
	lookAt    time.Time // no listing is needed before, unless something changes
	tidied    string    // the Object whose predecessors this node has tried to delete
	settled   bool      // only a polling node needs to list again
	shownAt   time.Time // since when the store has had a sign that is not inherited
	verdict   verdict
}

// A turn is a lock whose wait ends with a context.
type turn chan struct{}

func (t turn) take(ctx context.Context) bool {
	select {
	case t <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (t turn) release() { <-t }

// watcher returns the node that keeps the newest sign in the store, or 0.
func watcher(v *cluster.View) int32 { return nextReader(v, 0) }

// polls reports whether a node looks for foreign signs. Two do, because one may have lost the store.
func polls(v *cluster.View, node int32) bool {
	w := watcher(v)
	return node == w || node == nextReader(v, w)
}

// nextReader returns the lowest id above another of a registered node with the right marker, or 0.
func nextReader(v *cluster.View, above int32) (lowest int32) {
	for id, n := range v.Nodes {
		if n.StoreID == v.TieredStorage.ID && id > above && (lowest == 0 || id < lowest) {
			lowest = id
		}
	}
	return lowest
}

// step looks at the store if there is a reason to. It hides failures from its task, whose backoff
// would outlast another cluster's replyWait.
func (s *signer) step(ctx context.Context, _ *cluster.View) (time.Duration, error) {
	if !s.turn.take(ctx) {
		return 0, ctx.Err()
	}
	defer s.turn.release()
	v := s.opts.Metadata.View()
	if v.Level.Level < featurelevel.Evidence || v.Source != cluster.SourceEtcd {
		return idlePause, nil
	}
	if s.follow(v); s.ID() == "" {
		return idlePause, nil
	}
	if wait := time.Until(s.lookAt); wait > 0 {
		return wait, nil
	}
	renew := s.used.Load() && time.Since(s.changedAt) >= min(time.Since(s.loaded)/4, maxRenewPause)
	if s.doubted.Swap(false) || renew || !s.settled || polls(v, s.opts.Self) && s.inUse(v) {
		s.lookAt = time.Now().Add(signPoll)
		if s.verdict.err = s.look(ctx, v, renew); s.verdict.err != nil {
			s.settled = false
		}
		s.setVerdict(s.verdict)
		return time.Until(s.lookAt), nil
	}
	return signPoll, nil
}

// follow notes what has changed in etcd.
func (s *signer) follow(v *cluster.View) {
	signs := v.StoreSigns
	if s.loaded.IsZero() {
		s.loaded, s.inherited = time.Now(), signs.Newest().Token
		s.setVerdict(verdict{})
	}
	if signs.ModRevision == s.known.ModRevision && v.StoreClaim == s.claim {
		return
	}
	if signs.Newest() != s.known.Newest() {
		s.used.Store(false)
	}
	if signs.Claimed != s.verdict.claimed {
		s.verdict.alone, s.verdict.claimed, s.shownAt = false, signs.Claimed, time.Time{}
	}
	if signs.Foreign != "" && s.known.Foreign == "" {
		s.opts.Logger.Warn("another cluster with this id has used tiered storage; deletions from it are stopped", "other", signs.ForeignWriter, "do", "run raftsman cluster health")
	}
	s.known, s.claim, s.changedAt, s.lookAt, s.settled = signs, v.StoreClaim, time.Now(), time.Time{}, false
}

// Leave writes a last sign before the node stops, which no earlier copy of the cluster knows. It gives
// up after two seconds.
func (s *Service) Leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if s.ID() == "" || !s.inUse(s.opts.Metadata.View()) || !s.opts.Metadata.Connected() || !s.signer.turn.take(ctx) {
		return
	}
	defer s.signer.turn.release()
	if v := s.opts.Metadata.View(); !s.signer.loaded.IsZero() {
		s.signer.follow(v)
		if err := s.signer.look(ctx, v, true); err != nil {
			s.opts.Logger.Debug("cannot leave a sign in tiered storage", "err", err)
		}
	}
}

// look lists the signs, and acts on them. The view is older than the listing.
func (s *signer) look(ctx context.Context, v *cluster.View, renew bool) error {
	ctx, cancel := context.WithTimeout(ctx, 2*markerTimeout)
	defer cancel()
	began, signs := time.Now(), v.StoreSigns
	l, err := s.listSigns(ctx)
	if err == nil && len(l) >= crowded && renew {
		s.used.Store(false)
		renew, s.tidied = false, "" // their locks may have expired
	}
	token, present := signs.Newest().Token, l.has(signs.Object)
	next, changed := nextSigns(signs, v.StoreClaim, l, renew && present || token == s.inherited || token == "")
	if err == nil && (changed || !present) {
		err = s.check(ctx, v.TieredStorage.ID) // nothing is written to another store, or concluded from it
	}
	if err != nil {
		s.shownAt = time.Time{} // another cluster may not reach the store either
		s.watching.signal()
		return err
	}
	if changed {
		return s.draw(ctx, next, l)
	}
	s.judge(v, present, began)
	drew, watches := token == s.drew, watcher(v) == s.opts.Self
	switch {
	case present && (drew || watches):
		s.tidy(ctx, signs, l)
	case signs.Object == "" && drew:
		return s.write(ctx, signs)
	case !present && watches && (signs.Object != "" && signs.Node != s.opts.Self || time.Since(s.changedAt) >= signPoll):
		return s.write(ctx, signs)
	}
	return nil
}

// judge updates the verdict from a listing that began at a time, and called for no new sign.
func (s *signer) judge(v *cluster.View, present bool, began time.Time) {
	signs, w, verdict := v.StoreSigns, watcher(v), &s.verdict
	if present && s.shownAt.IsZero() {
		s.shownAt = time.Now()
		s.lookAt = s.shownAt.Add(signPoll)
	}
	// A cluster that has inherited no sign needs no reply: it knows none of another's signs.
	if present && (s.inherited == "" && signs.Claimed == "" || began.Sub(s.shownAt) >= replyWait) {
		verdict.alone = true
	}
	verdict.waived = signs.Object == "" && (signs.Full || v.StoreClaim == signs.Newest().Token)

	// The watcher replaces a sign that it does not see, so one that has lasted is in its store.
	switch {
	case w == s.opts.Self, present && (signs.Node == w || time.Since(s.changedAt) >= replyWait):
		verdict.apart = nil
	case !present && signs.Object != "" && signs.Node == w && s.opts.Metadata.Connected() && v.Frozen == "":
		verdict.apart = fmt.Errorf("%s lacks the object %s, which node %d wrote to %s", s.location(), s.signPrefix()+signs.Object, w, signs.Location)
	}
	s.settled = present && verdict.alone && verdict.apart == nil
}

// draw records a new sign in etcd, and writes it. Recording fails if the view was outdated, so a sign
// that the view had yet to learn is never taken for a foreign one.
func (s *signer) draw(ctx context.Context, next cluster.StoreSigns, l listing) error {
	if at := slices.IndexFunc(l, func(o signObject) bool { return o.Token == next.Foreign }); at >= 0 && next.ForeignWriter == "" {
		text, _ := s.opts.Objects.Get(ctx, s.signPrefix()+l[at].name, maxSignBytes) // it only helps to find the other cluster
		next.ForeignWriter = string(text)
	}
	s.drew = next.Newest().Token
	if err := s.opts.Metadata.PutStoreSigns(ctx, next); err != nil {
		return fmt.Errorf("record a sign in etcd: %w", err)
	}
	return s.write(ctx, s.opts.Metadata.View().StoreSigns)
}

// write puts the newest sign into the store, and records its name.
func (s *signer) write(ctx context.Context, signs cluster.StoreSigns) error {
	_ = s.opts.Metadata.Save() // for a restore of etcd; a full disk must not keep the node from replying
	name := newSignName(signs)
	text := fmt.Sprintf("node %d at %.300s, %s", s.opts.Self, s.opts.Address(), time.Now().UTC().Format(time.RFC3339))
	err := s.opts.Objects.Put(ctx, s.signPrefix()+name, []byte(text))
	if err != nil && ctx.Err() == nil { // a full store may still accept an empty object, and only the name counts
		name = newSignName(signs)
		err = s.opts.Objects.Put(ctx, s.signPrefix()+name, nil)
	}
	switch {
	case err == nil:
		signs.Object, signs.Full = name, false
		signs.Node, signs.Address, signs.Location = s.opts.Self, s.opts.Address(), s.location()
	case objstore.IsFull(err) && !signs.Full && s.hasNotMoved(signs):
		signs.Object, signs.Full = "", true
	default:
		return fmt.Errorf("%.400s; to delete without the check, which can destroy the records of a clone or its original: etcdctl put %s%s %s",
			err, s.opts.Metadata.Keys().Base(), cluster.KeyStoreClaim, signs.Newest().Token)
	}
	if err := s.opts.Metadata.PutStoreSigns(ctx, signs); err != nil {
		return fmt.Errorf("record a sign in etcd: %w", err)
	}
	return nil
}

// hasNotMoved reports whether the writer of the last sign, if any, still has its address. Only deletions can
// free a full store, and neither cluster can write to it, so this weaker evidence has to do. The wait lets
// the registrations expire that a clone has inherited.
func (s *signer) hasNotMoved(signs cluster.StoreSigns) bool {
	return time.Since(s.loaded) >= replyWait && s.opts.Metadata.View().Nodes[signs.Node].HTTP == signs.Address
}

// tidy tries once to delete the cluster's earlier signs. It is brief, because a reply may be due.
func (s *signer) tidy(ctx context.Context, signs cluster.StoreSigns, l listing) {
	if s.tidied == signs.Object {
		return
	}
	s.tidied = signs.Object
	ctx, cancel := context.WithTimeout(ctx, signPoll)
	defer cancel()
	var earlier []string
	own, _ := l.split(signs)
	for _, o := range own {
		if o.name != signs.Object {
			earlier = append(earlier, s.signPrefix()+o.name)
		}
	}
	if err := objstore.DeleteAll(ctx, s.opts.Objects, earlier, ctx.Err); err != nil {
		s.opts.Logger.Debug("cannot delete earlier signs from tiered storage", "err", err)
	}
}

// location names the store, with its endpoint if it has one.
func (s *Service) location() string {
	if endpoint := objstore.Endpoint(s.opts.Objects); endpoint != "" {
		return s.opts.Objects.String() + " at " + endpoint
	}
	return s.opts.Objects.String()
}
