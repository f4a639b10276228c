package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

const (
	// maxMirrorItems and maxMirrorItem keep a mirror's key within etcd's limits.
	maxMirrorItems = 1000
	maxMirrorItem  = 260
)

var errNoSource = errors.New(`"from" needs the HOST:PORT of a broker`)

// Validate returns an ErrInvalidMirror unless the definition can be stored.
func (m Mirror) Validate() error {
	if err := m.check(); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidMirror, err)
	}
	return nil
}

// CanExclude returns an ErrInvalidMirror for exclusions that some nodes could not read.
func (v *View) CanExclude(patterns []string) error {
	if len(patterns) > 0 && v.Level.Level < featurelevel.Switches {
		return fmt.Errorf("%w: excluding topics needs feature level %d, and the cluster is at %d: name the topics to copy instead, "+
			"or upgrade all nodes and run raftsman cluster level --raise", ErrInvalidMirror, featurelevel.Switches, v.Level.Level)
	}
	return nil
}

// CanMirror returns an ErrInvalidMirror for a topic that some nodes would leave out of a mirror, or a pattern
// that they could not read.
func (v *View) CanMirror(names ...string) error {
	for _, name := range names {
		if strings.HasPrefix(name, "__") && v.Level.Level < featurelevel.UnderscoreMirrors {
			return fmt.Errorf("%w: a name that begins with __, such as %s, needs feature level %d, and the cluster is at %d: "+
				"upgrade all nodes and run raftsman cluster level --raise, or leave it out by adding the pattern '_[_]%s' to --exclude",
				ErrInvalidMirror, name, featurelevel.UnderscoreMirrors, v.Level.Level, name[2:])
		}
	}
	return nil
}

// CanConfigure returns an ErrInvalidMirror for topic settings that some nodes could not read.
func (v *View) CanConfigure(settings map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if def, known := config.Topic(name); known {
			if err := def.CheckLevel(v.Level.Level); err != nil {
				return fmt.Errorf("%w: %w", ErrInvalidMirror, err)
			}
		}
	}
	return nil
}

func (m Mirror) check() error {
	err := cmp.Or(checkList("from", m.From, checkAddress), checkList("topics", m.Topics, checkPattern), checkList("exclude", m.Exclude, checkPattern))
	if m.Promote != nil {
		err = cmp.Or(err, checkList("promote: topics", m.Promote.Topics, checkPattern))
	}
	for _, name := range slices.Sorted(maps.Keys(m.Config)) {
		def, known := config.Topic(name)
		if !known {
			return fmt.Errorf("config: topics have no setting %q%s", name, config.TopicHint(name))
		}
		err = cmp.Or(err, checkList("config", []string{m.Config[name]}, def.Check))
	}
	switch {
	case err != nil:
		return err
	case len(m.ClusterID) > maxMirrorItem:
		return errors.New("cluster_id is too long: leave it out")
	case m.Credentials != "" && ValidateMirrorName(m.Credentials) != nil:
		return errors.New("credentials: give the NAME of a file NAME.yaml in the nodes' --mirror-credentials-dir, not a path or a password")
	case m.Rate < 0:
		return fmt.Errorf("rate %d: give bytes per second, or 0 for no limit", m.Rate)
	case m.ReplicationFactor < 0 || m.ReplicationFactor > MaxReplicas:
		return fmt.Errorf("replication factor %d: use 1 to %d, or 0 for the default", m.ReplicationFactor, MaxReplicas)
	case len(m.From) == 0:
		return errNoSource
	}
	return nil
}

func checkList(field string, items []string, check func(string) error) error {
	for _, item := range items {
		if len(items) > maxMirrorItems || len(item) > maxMirrorItem {
			return fmt.Errorf("%s: at most %d entries of %d bytes are allowed", field, maxMirrorItems, maxMirrorItem)
		}
		if err := check(item); err != nil {
			return fmt.Errorf("%s: %w", field, err)
		}
	}
	return nil
}

func checkAddress(addr string) error {
	if strings.Contains(addr, "@") { // the message must not repeat a password
		return errors.New("an address takes no user or password: use credentials")
	}
	host, port, _ := net.SplitHostPort(addr) // both are empty after an error
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" || strings.Trim(host, legalNameBytes+":%") != "" {
		return fmt.Errorf("%q is not HOST:PORT, such as kafka-1:9092", addr)
	}
	return nil
}

func checkPattern(pattern string) error {
	if _, err := path.Match(pattern, ""); err != nil || pattern == "" || strings.Trim(pattern, legalNameBytes+`*?[]^\`) != "" {
		return fmt.Errorf("%q is neither a topic's name nor a pattern with *, ? and [a-z]", pattern)
	}
	if config.IsInternalTopic(pattern) {
		return fmt.Errorf("%q: internal topics are never mirrored", pattern)
	}
	return nil
}

// patterns returns all that the mirror's key has.
func (m Mirror) patterns() []string {
	all := slices.Concat(m.Topics, m.Exclude)
	if m.Promote != nil {
		all = append(all, m.Promote.Topics...)
	}
	return all
}

func (m Mirror) clone() Mirror {
	m.From, m.Topics, m.Config = slices.Clone(m.From), slices.Clone(m.Topics), maps.Clone(m.Config)
	if m.Exclude = slices.Clone(m.Exclude); m.Promote != nil {
		m.Promote = new(*m.Promote)
		m.Promote.Topics = slices.Clone(m.Promote.Topics)
	}
	return m
}

// after combines a new request with an undecided one, which may be nil. No topic drops out, because its
// producers may already be retrying here.
func (p Promotion) after(old *Promotion) *Promotion {
	if old != nil && old.AcceptLoss {
		p.AcceptLoss = true
	}
	switch p.Next = nil; {
	case old == nil, len(p.Topics) == 0 && (p.Force || !old.Force):
	case old.Force && !p.Force:
		return &Promotion{Topics: old.Topics, Force: true, AcceptLoss: p.AcceptLoss, Next: p.after(old.Next)}
	case p.Force && !old.Force:
		p.Next = old
	case len(old.Topics) == 0:
		all := *old
		all.AcceptLoss = p.AcceptLoss
		return &all
	default:
		p.Topics, p.Next = slices.Compact(slices.Sorted(slices.Values(slices.Concat(old.Topics, p.Topics)))), old.Next
	}
	return &p
}

// fitSwitch checks an operator's change during a switch. At the target, a resume or a forced promotion cancels it.
func (m *Mirror) fitSwitch(last Mirror) error {
	switch changed := !reflect.DeepEqual(last.Promote, m.Promote); {
	case !last.Switching() && !last.Sealing():
	case m.Paused, !slices.Equal(last.Topics, m.Topics), !slices.Equal(last.Exclude, m.Exclude),
		changed && m.Promote != nil && (!m.Promote.Force || len(m.Promote.Topics) > 0):
		return busyf("a switch is under way: finish or cancel it with raftsman mirror switch, or force the promotion of all topics if the other cluster is lost")
	case changed && last.Switching():
		m.Switch.State = SwitchCancelled
	}
	return nil
}

// changeMirror returns the value to store when an operator changes last, which is zero for a new mirror,
// into next.
func (v *View) changeMirror(name string, last, next Mirror) (Mirror, error) {
	if next.Promoted != last.Promoted {
		return last, fmt.Errorf(`%w: only the controller sets "promoted"; use "promote"`, ErrInvalidMirror)
	}
	if last.ClusterID != "" && next.ClusterID != last.ClusterID {
		return last, fmt.Errorf("%w: the source's cluster id cannot change; create another mirror", ErrInvalidMirror)
	}
	next.ID, next.Refused, next.Switch = last.ID, "", last.Switch
	if next.Promote != nil && v.Level.Level < featurelevel.AcceptedLoss {
		next.Promote = new(*next.Promote)
		next.Promote.AcceptLoss = false
	}
	if err := next.fitSwitch(last); err != nil {
		return last, err
	}
	if err := v.CanExclude(next.Exclude); err != nil && !slices.Equal(last.Exclude, next.Exclude) {
		return last, err
	}
	if err := v.CanMirror(next.patterns()...); err != nil {
		return last, err
	}
	if err := v.CanConfigure(next.Config); err != nil && !maps.Equal(last.Config, next.Config) {
		return last, err
	}
	if plain := withoutUnits(next.Config); plain != nil {
		next.Config = plain
	}
	if err := next.Validate(); err != nil {
		return last, err
	}
	switch changed := !reflect.DeepEqual(last.Promote, next.Promote); {
	case last.Promoted && !slices.Equal(last.Topics, next.Topics):
		return last, fmt.Errorf("%w: the mirror is promoted; create another one for more topics", ErrMirrorBusy)
	case last.Promoted:
		next.Promote = nil
	case last.Decided() && changed:
		return last, fmt.Errorf("%w: a promotion is being completed, and can no longer be changed or cancelled", ErrMirrorBusy)
	case last.Decided() || next.Promote == nil:
	case next.Promote.Decided:
		return last, fmt.Errorf(`%w: only the controller sets "decided"; use "force"`, ErrInvalidMirror)
	case changed && next.Promote.Topics != nil && len(next.Promote.Topics) == 0:
		return last, fmt.Errorf(`%w: the list of topics to promote is empty; leave "topics" out to promote all`, ErrInvalidMirror)
	case next.Paused && !next.Promote.Force && changed:
		return last, fmt.Errorf("%w: a paused mirror cannot catch up; resume it first, or force the promotion", ErrMirrorBusy)
	case next.Paused && !next.Promote.Force:
		return last, fmt.Errorf("%w: a promotion is waiting; cancel it with resume first", ErrMirrorBusy)
	case changed:
		topics := v.MirrorTopics(name)
		for _, pattern := range next.Promote.Topics {
			if !slices.ContainsFunc(topics, (&Promotion{Topics: []string{pattern}}).Selects) {
				return last, fmt.Errorf("%w: none of its topics matches %q; see raftsman mirror status %s", ErrInvalidMirror, pattern, name)
			}
		}
		next.Promote = next.Promote.after(last.Promote)
		if err := next.Validate(); err != nil {
			return last, err
		}
	}
	return next, nil
}
