package cluster

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

const kindMirror keyKind = "mirrors/"

// Errors of changes to mirrors.
var (
	ErrMirrorUnknown = errors.New("unknown mirror")
	ErrMirrorExists  = errors.New("mirror exists")
	ErrInvalidMirror = errors.New("invalid mirror")
	// ErrMirrorBusy refuses a change that does not fit the mirror's state.
	ErrMirrorBusy = errors.New("refused")
)

// Mirror is the key of a mirror.
func (k Keys) Mirror(name string) string { return k.base + string(kindMirror) + name }

// A Mirror copies topics from another cluster, its source.
type Mirror struct {
	From   []string `json:"from"`             // HOST:PORT of some of the source's brokers
	Topics []string `json:"topics,omitempty"` // names or patterns (path.Match); none means all
	// Exclude has names or patterns that Topics does not select after all.
	Exclude []string `json:"exclude,omitempty"`
	// Credentials names a profile in each node's --mirror-credentials-dir.
	Credentials string `json:"credentials,omitempty"`
	ACLs        bool   `json:"acls,omitempty"`
	// Rate limits the bytes per second that each node copies; 0 is no limit.
	Rate int64 `json:"rate,omitempty"`
	// Config has settings for the local topics. They take precedence over the source's.
	Config map[string]string `json:"config,omitempty"`
	// ReplicationFactor is that of new local topics; 0 is the cluster's default.
	ReplicationFactor int16 `json:"replication_factor,omitempty"`

	Paused  bool       `json:"paused,omitempty"`
	Promote *Promotion `json:"promote,omitempty"`

	// The cluster sets the remaining fields.

	// ID tells mirrors of the same name apart. A value without it is a partial put.
	ID string `json:"mirror_id,omitempty"`
	// ClusterID is the source's, as of the first contact.
	ClusterID string `json:"cluster_id,omitempty"`
	// Promoted says that the whole mirror was promoted. It then only watches for late records.
	Promoted bool `json:"promoted,omitempty"`
	// Switch is zero unless the mirror has taken part in one.
	Switch Switch `json:"switch,omitzero"`
	// Refused says why the last put had no effect.
	Refused string `json:"refused,omitempty"`

	ModRevision int64 `json:"-"`
}

// Promotion asks for mirrored topics to become writable.
type Promotion struct {
	Topics []string `json:"topics,omitempty"` // names or patterns; none means all
	Force  bool     `json:"force,omitempty"`  // without waiting for the source
	// AcceptLoss lets the settings here delete what the source keeps. It is stored from featurelevel.AcceptedLoss on.
	AcceptLoss bool `json:"accept_loss,omitempty"`
	// Decided is set by the controller, which then promotes the topics and removes the Promotion.
	Decided bool `json:"decided,omitempty"`
	// Next is a waiting promotion that this forced one has overtaken. It continues afterwards.
	Next *Promotion `json:"next,omitempty"`
}

// TopicMirror says where a topic is copied from.
type TopicMirror struct {
	Name      string           `json:"name,omitempty"`       // of the mirror; empty once that is deleted
	ClusterID string           `json:"cluster_id,omitempty"` // of the source
	TopicID   string           `json:"topic_id,omitempty"`   // at the source, as a UUID
	State     MirrorTopicState `json:"state"`
	// Generation counts the topic's seals. Partitions ignore what an earlier generation says.
	Generation int64 `json:"generation,omitempty"`
	// RemovedBy lists, with commas, the settings that have let the copy remove records which its source keeps. It
	// outlasts their correction, as the loss does. It is only reported, so a program that drops it misreads nothing.
	RemovedBy string `json:"removed_by,omitempty"`
}

// Remember adds to RemovedBy the causes of those losses that a copy suffers at once.
func (m TopicMirror) Remember(found []losses.Loss) TopicMirror {
	if !m.Active() {
		return m
	}
	settings := config.Items(m.RemovedBy)
	for _, l := range found {
		if l.AtOnce() && !slices.Contains(settings, l.Setting) {
			settings = append(settings, l.Setting)
		}
	}
	m.RemovedBy = strings.Join(settings, ",")
	return m
}

// MirrorTopicState is how far a mirrored topic's promotion has come.
type MirrorTopicState string

// The states of a mirrored topic. Within a generation, none leads back to TopicSealed, and TopicPromoted is final.
const (
	TopicSealed    MirrorTopicState = "sealed"    // a switch has stopped writes, and nothing is copied yet
	TopicMirrored  MirrorTopicState = "mirrored"  // producers are refused
	TopicPromoting MirrorTopicState = "promoting" // copying continues, and producers retry
	TopicPromoted  MirrorTopicState = "promoted"  // each leader opens its partition to producers
)

// Active reports whether the topic is sealed or mirrored, and not yet promoted.
func (m TopicMirror) Active() bool {
	return m.State == TopicMirrored || m.State == TopicPromoting || m.State == TopicSealed
}

// Detached returns the value for a writable topic that no mirror watches.
func (m TopicMirror) Detached() TopicMirror {
	return TopicMirror{State: TopicPromoted, Generation: m.Generation}
}

// reverts reports whether m would make a topic forget its mirror or its promotion.
func (m TopicMirror) reverts(last TopicMirror) bool {
	if m.Generation != last.Generation {
		return m.Generation < last.Generation
	}
	if last.State == TopicSealed {
		last.TopicID = m.TopicID
	}
	return last.State != "" && m.State != TopicPromoted && (!m.Active() || !last.Active() ||
		m.Name != last.Name || m.ClusterID != last.ClusterID || m.TopicID != last.TopicID)
}

// Matches reports whether the mirror's patterns select a topic. They never select an internal one.
func (m Mirror) Matches(topic string) bool {
	return !config.IsInternalTopic(topic) && matchesAny(m.Topics, topic) && !m.Excludes(topic)
}

// Excludes reports whether one of the mirror's exclusions covers a topic.
func (m Mirror) Excludes(topic string) bool {
	return len(m.Exclude) > 0 && matchesAny(m.Exclude, topic)
}

func matchesAny(patterns []string, topic string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, topic) // a malformed pattern matches nothing
		return ok
	})
}

var mirrorName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// ValidateMirrorName accepts the name of a mirror, or of its credentials.
func ValidateMirrorName(name string) error {
	if !mirrorName.MatchString(name) {
		return fmt.Errorf("invalid name %q: use up to 100 letters, digits, '.', '_' and '-', starting with a letter or digit", name)
	}
	return nil
}

// Selects reports whether a promotion, which may be nil, covers a topic.
func (p *Promotion) Selects(topic string) bool { return p != nil && matchesAny(p.Topics, topic) }

// Accepted reports whether a stored promotion may lose what the source keeps. Below the feature level that stores
// the acceptance, only its request is checked.
func (v *View) Accepted(p Promotion) bool {
	return p.AcceptLoss || v.Level.Level < featurelevel.AcceptedLoss
}

// Decided reports whether a promotion is under way that can no longer be cancelled.
func (m Mirror) Decided() bool { return m.Promote != nil && m.Promote.Decided }

// MirrorTopics returns the sorted names of a mirror's topics, including the promoted ones.
func (v *View) MirrorTopics(mirror string) (names []string) {
	for name, t := range v.Topics.All() {
		if t.Mirror.Name == mirror && mirror != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// MirrorFlaw says why a mirror's key is invalid, or is "". pending means that the controller is about
// to complete an operator's put.
func (v *View) MirrorFlaw(name string) (why string, pending bool) {
	why = v.Broken[Keys{}.Mirror(name)]
	return why, why == errMirrorIncomplete.Error()
}

// MirrorLevel fails if the cluster's feature level has no mirrors.
func (v *View) MirrorLevel() error {
	if v.Level.Level < featurelevel.Mirrors {
		return fmt.Errorf("mirrors need feature level %d, and the cluster is at %d: run raftsman cluster level --raise", featurelevel.Mirrors, v.Level.Level)
	}
	return nil
}
