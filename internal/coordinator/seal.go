package coordinator

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// SealOf returns the seal of a mirror, and whether the mirror has sealed topics. Only a change of these
// topics or of the mirror gives a new seal.
func SealOf(v *cluster.View, mirror string) (s group.Seal, found bool) {
	m := v.Mirrors[mirror]
	s = group.Seal{Mirror: mirror, Epoch: v.Stamp().Epoch, Revision: m.ModRevision, Topics: m.Topics, Exclude: m.Exclude}
	for _, t := range v.Topics.All() {
		if t.Mirror.State == cluster.TopicSealed && t.Mirror.Name == mirror {
			s.Revision, found = max(s.Revision, t.ModRevision), true
		}
	}
	return s, found
}

// Covers reports whether a node with a view must treat a topic as part of a seal.
func Covers(s group.Seal, v *cluster.View, topic string) bool {
	if s.After(v.Stamp().Epoch, v.Revision) {
		return cluster.Mirror{Topics: s.Topics, Exclude: s.Exclude}.Matches(topic)
	}
	m := v.Topics.Get(topic).Mirror
	return m.State == cluster.TopicSealed && m.Name == s.Mirror
}

// sealed implements group.Config.Sealed. The view alone also counts, because the offsets topic may be
// created after the seal.
func (g *Manager) sealed(topic string, seals map[string]group.Seal) bool {
	v := g.Store.View()
	for _, s := range seals {
		if Covers(s, v, topic) {
			return true
		}
	}
	return v.Topics.Get(topic).Mirror.State == cluster.TopicSealed
}

// sealOver implements group.Config.SealOver.
func (g *Manager) sealOver(s group.Seal) bool {
	v := g.Store.View()
	_, found := SealOf(v, s.Mirror)
	return !found && v.Frozen == "" && !s.After(v.Stamp().Epoch, v.Revision)
}

// Seal returns once a seal is in the log, with the producers whose open transactions have offsets of
// sealed topics.
func (c *Coordinator) Seal(ctx context.Context, s group.Seal) (producers []int64, _ error) {
	var resp *group.SealResponse
	done := make(chan error, 1)
	c.Do(group.Client{}, &group.SealRequest{Seal: s}, func(r kmsg.Response, err error) {
		resp, _ = r.(*group.SealResponse)
		done <- err
	})
	select {
	case err := <-done:
		if err != nil {
			return nil, err
		}
		return resp.Producers, kerr.ErrorForCode(resp.ErrorCode)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
