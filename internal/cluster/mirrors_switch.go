package cluster

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"uuid"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// A Switch is one cluster's record of the last exchange of roles with another. The target keeps it in the
// mirror that is promoted, and the source in the reverse mirror. ADR 63 has the protocol.
type Switch struct {
	// ID is chosen by the target, which never prepares it twice. It begins with the id of the target's mirror.
	ID    string      `json:"id"`
	State SwitchState `json:"state"`
	Peer  string      `json:"peer"` // the name of the other cluster's mirror
	// Replaces is the ID that the source had before.
	Replaces string `json:"replaces,omitempty"`
	// Ends is a digest of the sealed partitions and their ends. It is empty until the seal is complete.
	Ends string `json:"ends,omitempty"`
	// Failback says that the target was promoted before the source was sealed.
	Failback bool `json:"failback,omitempty"`
}

// SwitchState is the last step of a Switch on one cluster.
type SwitchState string

// The first two states are the target's, and the others the source's.
const (
	SwitchPrepared  SwitchState = "prepared"
	SwitchCancelled SwitchState = "cancelled"
	SwitchSealed    SwitchState = "sealed"
	SwitchReversed  SwitchState = "reversed"
)

// Switching reports whether the mirror's promotion is part of a switch.
func (m Mirror) Switching() bool { return m.Switch.State == SwitchPrepared && !m.Promoted }

// Sealing reports whether the mirror keeps its topics sealed, and does not copy yet.
func (m Mirror) Sealing() bool { return m.Switch.State == SwitchSealed && !m.Promoted }

// Dormant reports whether the mirror only keeps its settings for the next switch. Its source is the standby.
func (m Mirror) Dormant() bool {
	return m.Promoted && (m.Switch.State == SwitchPrepared || m.Switch.State == SwitchSealed)
}

// SwitchLevel fails if the cluster's feature level has no switches.
func (v *View) SwitchLevel() error {
	if v.Level.Level < featurelevel.Switches {
		return busyf("this needs feature level %d, and the cluster is at %d: upgrade all nodes, and run raftsman cluster level --raise", featurelevel.Switches, v.Level.Level)
	}
	return nil
}

func busyf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMirrorBusy, fmt.Sprintf(format, args...))
}

// CurrentMirrors returns a view that has every change of a mirror from before the call.
func (s *Store) CurrentMirrors(ctx context.Context) (*View, error) {
	cur, err := s.get(ctx, clientv3.OpGet(s.keys.Mirror(""), clientv3.WithLastRev()...))
	if err != nil {
		return nil, err
	}
	return s.awaitMirror(ctx, "", modRevision(cur.first(0)))
}

// A SwitchStep returns the next value of a mirror, which is zero if it does not exist. Each may be repeated.
type SwitchStep func(v *View, name string, m Mirror) (Mirror, error)

// StepSwitch applies a step to a mirror's current value, and returns the result with its revision.
func (s *Store) StepSwitch(ctx context.Context, name string, step SwitchStep) (next Mirror, rev int64, err error) {
	rev, err = s.writeMirror(ctx, name, func(v *View, last Mirror) (_ Mirror, err error) {
		next, err = step(v, name, last.clone())
		return next, cmp.Or(v.SwitchLevel(), err)
	})
	return next, rev, err
}

// Prepare is the target's first step. It begins a promotion that waits for Confirm, unless the mirror is
// already promoted.
func (s Switch) Prepare(v *View, name string, m Mirror) (Mirror, error) {
	switch prepared := m.Switch.State == SwitchPrepared; {
	case m.ID == "":
		return m, ErrMirrorUnknown
	case prepared && s.Peer != m.Switch.Peer:
		return m, busyf("the switch has begun with the reverse mirror %s", m.Switch.Peer)
	case prepared:
		m.Switch.Failback = m.Promoted && m.Switch.Ends == ""
		return m, nil
	}
	if err := v.CanSwitch(name, m); err != nil {
		return m, err
	}
	m.Switch = Switch{ID: m.ID + "/" + uuid.New().String(), State: SwitchPrepared, Peer: s.Peer, Replaces: s.Replaces, Failback: m.Promoted}
	if !m.Promoted {
		m.Promote = new(Promotion)
	}
	return m, nil
}

// CanSwitch says why a new switch cannot make a mirror's cluster the primary.
func (v *View) CanSwitch(name string, m Mirror) error {
	topics := v.MirrorTopics(name)
	switch {
	case m.Sealing():
		return busyf("a switch has sealed this cluster: finish or cancel it on the other one, with raftsman mirror switch %s", m.Switch.Peer)
	case m.Promote != nil:
		return busyf("a promotion is under way: let it finish, or cancel it with raftsman mirror resume %s", name)
	case m.Paused && !m.Promoted:
		return busyf("the mirror is paused: run raftsman mirror resume %s", name)
	case len(topics) == 0 || m.Switch.State == SwitchSealed:
		return busyf("the mirror has copied no topics")
	}
	for _, topic := range topics {
		switch {
		case !m.Matches(topic):
			return busyf("the mirror has copied topic %s, but no longer selects it: change its patterns, or delete the topic here", topic)
		case !m.Promoted && !v.Topics.Get(topic).Mirror.Active():
			return busyf("topic %s is promoted, and others are not: first run raftsman mirror promote %s", topic, name)
		}
	}
	return nil
}

// Confirm tells the target the sealed ends. Its controller promotes once it has exactly those.
func (s Switch) Confirm(_ *View, _ string, m Mirror) (Mirror, error) {
	if s.ID != m.Switch.ID || m.Switch.State != SwitchPrepared {
		return m, busyf("the switch was cancelled")
	}
	m.Switch.Ends = s.Ends
	return m, nil
}

// Cancel ends the target's switch. Its success proves that the switch with the ID, if one is given, will
// never make a topic writable here.
func (s Switch) Cancel(v *View, name string, m Mirror) (Mirror, error) {
	promoted := m.Promoted || m.Decided() || m.Promote != nil && !m.Switching()
	for _, topic := range v.MirrorTopics(name) {
		promoted = promoted || !v.Topics.Get(topic).Mirror.Active()
	}
	switch {
	case m.ID == "":
		return m, ErrMirrorUnknown
	case m.Sealing():
		return m, v.CanSwitch(name, m)
	case s.ID != "" && !strings.HasPrefix(s.ID, m.ID+"/"):
		return m, busyf("an earlier mirror of this name has sealed the source, so the outcome is unknown: run the switch without --cancel")
	case promoted:
		return m, ErrSwitchDecided
	case m.Switching():
		m.Promote, m.Switch.State = nil, SwitchCancelled
	}
	return m, nil
}

// ErrSwitchDecided refuses a cancellation that comes too late.
var ErrSwitchDecided = busyf("topics are promoted here, or being promoted, so the source must stay sealed: run the switch without --cancel")

// Seal returns the source's first step, which defines the reverse mirror. It applies only in place of the
// switch that Replaces names, so a delayed request cannot displace a later switch.
func (s Switch) Seal(def Mirror) SwitchStep {
	return func(v *View, name string, m Mirror) (Mirror, error) {
		switch {
		case m.Switch.ID == s.ID:
			return m, nil
		case m.Switch.ID != s.Replaces:
			return m, busyf("another switch has changed the mirror meanwhile: run the command again")
		case m.ID != "" && !m.Promoted && (!m.Sealing() || m.Promote != nil || m.Switch.Peer != s.Peer),
			m.ID != "" && m.ClusterID != def.ClusterID:
			return m, busyf("the source already has a mirror %s: choose another --reverse-name", name)
		}
		topics, err := v.Sealable(name, def)
		if err != nil {
			return m, err
		}
		for _, t := range topics {
			if err := v.CanMirror(t.Name); err != nil {
				return m, err
			}
		}
		next := def.clone()
		next.Paused, next.Promote, next.Promoted = false, nil, false
		next, err = v.changeMirror(name, Mirror{ID: uuid.New().String()}, next)
		next.Switch = Switch{ID: s.ID, State: SwitchSealed, Peer: s.Peer}
		return next, err
	}
}

// Sealable lists the topics that a reverse mirror selects. It fails if another mirror holds one of them.
func (v *View) Sealable(name string, m Mirror) (topics []TopicName, err error) {
	for topic, t := range v.Topics.All() {
		switch {
		case !m.Matches(topic):
		case t.Mirror.Active() && (t.Mirror.Name != name || t.Mirror.State != TopicSealed):
			err = busyf("at the source, topic %s is %s for mirror %s: promote it there, or finish that switch", topic, t.Mirror.State, t.Mirror.Name)
		default:
			topics = append(topics, TopicName{topic, t.ID})
		}
	}
	return topics, err
}

// Unseal makes the source writable again. It must follow a successful Cancel.
func (s Switch) Unseal(_ *View, _ string, m Mirror) (Mirror, error) {
	if s.ID != m.Switch.ID || m.Switch.State != SwitchSealed {
		return m, busyf("another switch has changed the mirror meanwhile: run the command again")
	}
	if !m.Promoted && m.Promote == nil {
		m.Promote = &Promotion{Force: true}
	}
	return m, nil
}

// Reverse lets the source follow the target. It must follow the target's promotion.
func (s Switch) Reverse(_ *View, _ string, m Mirror) (Mirror, error) {
	switch {
	case s.ID == m.Switch.ID && m.Switch.State == SwitchReversed:
	case s.ID != m.Switch.ID || !m.Sealing() || m.Promote != nil || m.Switch.Ends == "":
		return m, busyf("the source is not sealed for this switch")
	}
	m.Switch.State, m.Switch.Failback = SwitchReversed, m.Switch.Failback || s.Failback
	return m, nil
}

// Seal begins a new generation for each topic that no mirror holds.
func (w MirrorWriter) Seal(ctx context.Context, topics []TopicName, name, clusterID string) ([]error, int64) {
	return w.f.s.editTopics(ctx, "seal topic", topics, func(_ int, t *Topic) error {
		if !t.Mirror.Active() {
			t.Mirror = TopicMirror{Name: name, ClusterID: clusterID, State: TopicSealed, Generation: t.Mirror.Generation + 1}
		}
		return nil
	}, w.fence)
}
