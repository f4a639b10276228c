package switchover

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// A Step is what a Request asks for.
type Step string

// Look and Check change nothing. The other steps are the methods of cluster.Switch.
const (
	Look    Step = "look"
	Check   Step = "check" // whether Seal would succeed, and the reverse mirror could copy
	Prepare Step = "prepare"
	Seal    Step = "seal"
	Confirm Step = "confirm"
	Reverse Step = "reverse"
	Cancel  Step = "cancel"
	Unseal  Step = "unseal"
)

// A Request is the body of POST /mirrors/NAME/switch.
type Request struct {
	Step   Step           `json:"step"`
	Switch cluster.Switch `json:"switch,omitzero"`
	Mirror cluster.Mirror `json:"mirror,omitzero"` // the reverse mirror, for Check and Seal
	// AcceptLoss lets Prepare, Seal, and the Reverse of a failback, lose what the source keeps.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

const maxField = 200

// Validate checks that a request has what its step needs.
func (r Request) Validate() error {
	s := r.Switch
	if max(len(s.ID), len(s.Replaces), len(s.Ends)) > maxField {
		return fmt.Errorf("a field of the switch has more than %d bytes", maxField)
	}
	switch r.Step {
	case Look, Cancel:
	case Prepare:
		return cluster.ValidateMirrorName(s.Peer)
	case Check, Seal:
		if s.ID == "" || r.Mirror.ClusterID == "" {
			return errors.New("the step needs the switch's id and the mirror's cluster_id")
		}
		return cluster.ValidateMirrorName(s.Peer)
	case Confirm, Reverse, Unseal:
		if s.ID == "" {
			return errors.New("the step needs the switch's id")
		}
	default:
		return fmt.Errorf("unknown step %q: use raftsman mirror switch", r.Step)
	}
	return nil
}

// A Site is one cluster's response to a Request.
type Site struct {
	ClusterID string         `json:"cluster_id,omitempty"`
	Mirror    cluster.Mirror `json:"mirror,omitzero"` // zero if there is none; after Check, the completed definition
	Brokers   []string       `json:"brokers,omitempty"`
	// Topics are the mirror's after Look, and those that would be sealed after Check. They are sorted.
	Topics []string `json:"topics,omitempty"`
	// Held has, after Look, the unpromoted topics of other mirrors, and of this one if its key is missing.
	Held map[string]cluster.TopicMirror `json:"held,omitempty"`
	// Readable are the sorted topics of the target that the reverse mirror can copy.
	Readable []string `json:"readable,omitempty"`
	// ShareSettings has the sorted names of each share group's own settings.
	ShareSettings map[string][]string `json:"share_settings,omitempty"`
	// SettingsLoss says, after Check, what the source's topics would lose by following the target.
	SettingsLoss report.Loss `json:"settings_loss,omitempty"`
	// Obstacle says why a new switch should not begin.
	Obstacle string `json:"obstacle,omitempty"`
}
