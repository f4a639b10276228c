package mirror

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/acls"
	"github.com/raftsman/raftsman/internal/mirror/loss"
	"github.com/raftsman/raftsman/internal/mirror/offsets"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

const (
	roundTimeout = 2 * time.Minute
	// switchInterval is the shortest pause between the rounds of a switch.
	switchInterval = 50 * time.Millisecond
	// freshFor is how long the source's ends determine the lag after the next round is due.
	freshFor = 10 * time.Second
)

// A follower runs the controller's rounds for one mirror.
type follower struct {
	*term
	name, id string
	stop     context.CancelFunc
	log      *slog.Logger

	// These belong to run.
	client    *kgo.Client // nil after a failure, so that the credentials are read again
	offsets   *offsets.Follower
	still     stillness
	changedAt time.Time      // when the mirror's key last changed
	pausedAt  time.Time      // of the last round in a pause
	behind    []report.Group // see groupsBehind
	brokers   source.Brokers
	synced    source.Cluster // the last reading whose settings were copied
	applied   int64          // the revision of the key whose settings the topics have
	censusDue time.Time

	// term.mu guards these.
	census     *census.Census // only run changes it
	principal  string         // of the mirror's user, as of the census
	observed   observation
	freshUntil time.Time
	readAt     time.Time // of observed.Reading
	settings   sourceSettings
	meter      meter
	opened     map[string]int64 // see openedIn
}

// A round is one pass over a mirror's topics, groups and ACLs.
type round struct {
	*follower
	view   *cluster.View // renewed after the round's own writes
	mirror cluster.Mirror
	writer cluster.MirrorWriter
	source source.Cluster
	plan   plan // the latest; runRound reports its findings
	lags   loss.Lags
	result observation

	compared, groupsUnread bool // the round has reached the groups; some could not be read
}

// run starts over whenever the mirror's key changes, and interrupts requests to the source for that.
func (f *follower) run(ctx context.Context) {
	for ctx.Err() == nil {
		rev := f.opts.Store.View().Mirrors[f.name].ModRevision
		f.changedAt = time.Now()
		ctx, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		wg.Go(func() {
			defer cancel()
			_, _ = f.opts.Store.WaitFor(ctx, func(v *cluster.View) bool { return v.Mirrors[f.name].ModRevision != rev })
		})
		for ctx.Err() == nil {
			rest := roundInterval
			if v := f.opts.Store.View(); v.Mirrors[f.name].ID == f.id && v.Mirrors[f.name].ModRevision == rev {
				rest = f.runRound(ctx, v)
			}
			_ = pace.Sleep(ctx, rest) // the loop looks at ctx
		}
		wg.Wait()
		f.disconnect()
		f.still = stillness{}
		f.censusDue = time.Time{}
		f.mu.Lock()
		f.observed.Waiting = nil
		f.mu.Unlock()
	}
}

func (f *follower) disconnect() {
	if f.client != nil {
		f.client.Close()
		f.client = nil
	}
}

// runRound publishes the result of a round, and returns the pause before the next one.
func (f *follower) runRound(ctx context.Context, v *cluster.View) time.Duration {
	r, began := &round{follower: f, view: v, mirror: v.Mirrors[f.name], writer: f.fenced.Mirror(v, f.name)}, time.Now()
	err := r.advance(ctx)
	if r.mirror.Paused {
		f.pausedAt = time.Now()
	}
	if ctx.Err() != nil {
		return 0
	}
	if err != nil {
		r.result.SourceError, r.result.Waiting = err.Error(), []string{"the source cannot be read; only a forced promotion works without it"}
		f.disconnect()
	}
	if !r.compared {
		r.compareGroupSettings()
	}
	if r.census != nil {
		r.result.LeftOut = r.comparison().LeftOut()
	}
	size := 0
	for _, t := range r.source.Topics {
		size += int(t.Partitions)
	}
	rest := restAfter(time.Since(began), size+len(r.result.Groups))
	if r.mirror.Switching() || r.mirror.Sealing() { // clients cannot write
		rest = min(rest, max(switchInterval, time.Since(f.changedAt)/8))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil && f.observed.SourceError == "" {
		f.log.Warn("cannot read a mirror's source", "err", err)
	}
	if err != nil || r.skipsSource() { // a forced promotion reports the last known lag
		r.result.Ends = f.observed.Ends
	} else {
		f.freshUntil = time.Now().Add(rest + freshFor)
	}
	if r.compared {
		r.result.Reading, f.readAt = r.reading(), time.Now()
		f.settings = sourceSettings{f.synced, f.brokers.Values, f.offsets.ShareSettings()}
	} else if last := f.observed.Reading; last != nil {
		r.result.Reading = new(*last)
		r.result.Reading.Interrupted = true
	}
	r.result.Findings = slices.Concat(r.plan.findings, r.result.Findings)
	f.observed = r.result
	return rest
}

// skipsSource reports whether a promotion is completed without the source.
func (r *round) skipsSource() bool {
	return r.mirror.Decided() || r.mirror.Promote != nil && r.mirror.Promote.Force
}

// advance does a round's work. It returns the source's errors, and reports the others as findings.
func (r *round) advance(ctx context.Context) (err error) {
	r.applyDefinition(ctx)
	if r.settlePromotion(ctx); ctx.Err() != nil || r.skipsSource() || r.mirror.Dormant() {
		return nil
	}
	if r.mirror.Sealing() {
		r.seal(ctx)
		return nil
	}
	if r.client == nil {
		if r.client, err = r.connect(ctx, r.mirror); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if r.source, err = r.readSource(ctx); err != nil {
		return err
	}
	if m := r.mirror; m.ClusterID == "" {
		m.ClusterID = r.source.ID
		r.put(ctx, m)
		return nil
	}
	if r.mirror.Paused || r.mirror.Promoted {
		r.result.Ends, r.result.Waiting = r.listEnds(ctx), []string{"the mirror is paused"}
		r.report(r.planner().lateTopics(r.source)...)
		return nil
	}
	if !r.mirror.Switching() { // clients wait
		r.brokers.Read(ctx, r.client, r.source)
		r.takeCensus(ctx)
	}
	r.reverse(ctx)
	r.syncTopics(ctx)
	if r.census != nil {
		r.report(r.comparison().Withheld()...)
	}
	r.result.Ends = r.listEnds(ctx)
	local := r.gather(ctx, r.view, r.name)
	r.syncOffsets(ctx, local)
	r.compareGroupSettings()
	if r.mirror.Promote == nil {
		return nil
	}
	return r.promoteIfComplete(ctx, local)
}

// readSource also covers the mirror's topics that it no longer selects, because they are still copied.
func (r *round) readSource(ctx context.Context) (source.Cluster, error) {
	m, read := r.mirror, source.Describe
	m.Topics, m.Exclude = slices.Clone(m.Topics), slices.Clone(m.Exclude)
	for _, name := range r.view.MirrorTopics(r.name) {
		if !r.mirror.Matches(name) {
			if len(m.Topics) > 0 {
				m.Topics = append(m.Topics, name)
			}
			m.Exclude = slices.DeleteFunc(m.Exclude, func(pattern string) bool { return cluster.Mirror{Exclude: []string{pattern}}.Excludes(name) })
		}
		if t := r.view.Topics.Get(name).Mirror; t.Active() { // the mirror may have been created again
			m.ClusterID = cmp.Or(m.ClusterID, t.ClusterID)
		}
	}
	if m.Paused || m.Promoted || m.ClusterID == "" {
		read = source.List
	}
	c, err := read(ctx, r.client, m)
	if err != nil {
		return c, err
	}
	c.Topics = slices.DeleteFunc(c.Topics, func(t source.Topic) bool {
		return r.mirror.Excludes(t.Name) && r.view.Topics.Get(t.Name).Mirror.Name != r.name
	})
	return c, r.checkSource(c.ID, m.ClusterID)
}

// listEnds leaves out the topics for which the leaders' reports suffice.
func (r *round) listEnds(ctx context.Context) source.Ends {
	return source.ListEnds(ctx, r.client, slices.DeleteFunc(slices.Clone(r.source.Topics), func(t source.Topic) bool {
		local := r.view.Topics.Get(t.Name).Mirror
		return !copies(local, r.name, r.source.ID, t) || local.State == cluster.TopicMirrored && !r.mirror.Paused
	}))
}

// syncACLs copies the source's ACLs, and returns the new topics that have all of their denials here.
func (r *round) syncACLs(ctx context.Context, arriving []source.Topic) []source.Topic {
	var names []string
	for _, t := range arriving {
		names = append(names, t.Name)
	}
	found, err := acls.Sync(ctx, r.client, r.opts.Store, r.name, r.mirror, names, r.opts.Openness.Unnamed, r.opts.Audit)
	if r.report(found...); err != nil {
		r.report(finding(report.Warning, "acls-not-copied", "", "ACLs cannot be copied, so new topics wait: %v", err))
		return nil
	}
	waits := map[string]bool{}
	for _, f := range found {
		if f.Severity == report.Error {
			waits[f.Subject] = true
		}
	}
	return slices.DeleteFunc(arriving, func(t source.Topic) bool { return waits[""] || waits[t.Name] })
}

func (r *round) syncOffsets(ctx context.Context, local map[string][]report.Partition) {
	led := reported(local)
	res, err := r.offsets.Sync(ctx, r.client, r.view, r.name, led)
	r.result.Groups, r.result.GroupsRead = res.Groups, err == nil
	if r.report(res.Findings...); err != nil {
		r.report(finding(report.Warning, "offsets-not-copied", "", "group offsets cannot be copied: %v", err))
	} else {
		r.syncGroupSettings(ctx)
	}
	if res.Unknown != "" && r.mirror.Switching() {
		r.wait("the groups must be read again: %s", res.Unknown)
	}
	r.compared, r.groupsUnread = true, err != nil || res.Unknown != ""
	r.behind, r.lags = groupsBehind(res.Groups, r.groupsUnread, r.behind), loss.LagsOf(led)
}

func (r *round) compareGroupSettings() {
	r.report(r.offsets.CompareSettings(r.view, r.opts.Replicas.Configs(r.view))...)
}

// reported returns the partitions that have a leader.
func reported(local map[string][]report.Partition) []report.Partition {
	return slices.DeleteFunc(slices.Concat(slices.Collect(maps.Values(local))...), func(p report.Partition) bool { return p.Leader == noLeader })
}

func (r *round) report(found ...report.Finding) {
	r.result.Findings = append(r.result.Findings, found...)
}

// put replaces the mirror's value, which ends the round.
func (r *round) put(ctx context.Context, m cluster.Mirror) {
	rev, err := r.writer.Put(ctx, m)
	r.wrote(ctx, rev, err)
}

// wrote renews the view after a write, and reports the first failure.
func (r *round) wrote(ctx context.Context, rev int64, errs ...error) {
	if err := cmp.Or(errs...); err != nil {
		if r.wait("the metadata cannot be changed: %v", err); !errors.Is(err, cluster.ErrConflict) {
			r.report(finding(report.Warning, "metadata-not-written", "", "the controller retries a change: %v", err))
		}
	}
	r.opts.Store.CatchUp(ctx, rev)
	r.view = r.opts.Store.View()
}
