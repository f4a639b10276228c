package losses

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// A refusal shows this many lines, and names in each, because Kafka's protocol limits its length.
const refusalLines, refusalNames = 8, 10

// A Verdict is what a node has found out about a change.
type Verdict struct {
	Losses []Loss   `json:"losses,omitempty"`
	Notes  []string `json:"notes,omitempty"` // see Overrides
}

// Warnings describes the verdict, and names every topic and group.
func (v Verdict) Warnings() []string { return append(Describe(v.Losses), v.Notes...) }

// Deletes reports whether the change deletes something that exists.
func (v Verdict) Deletes() bool {
	return slices.ContainsFunc(v.Losses, func(l Loss) bool { return l.Deletes })
}

// Check returns a Refusal if the change deletes something that exists, unless that is accepted. Nobody can
// accept it for a protected topic.
func (v Verdict) Check(accepted bool) error {
	var deleted, protected []Loss
	for _, l := range v.Losses {
		if l.Deletes && l.Protected {
			protected = append(protected, l)
		} else if l.Deletes {
			deleted = append(deleted, l)
		}
	}
	switch {
	case len(protected) > 0:
		return Refusal{Losses: protected}
	case len(deleted) > 0 && !accepted:
		return Refusal{Losses: deleted}
	}
	return nil
}

// Hide removes the names and counts of what a caller may not describe.
func Hide(all []Loss, mayDescribe func(auth.Resource) bool) []Loss {
	shown := slices.Clone(all)
	for i, l := range shown {
		resource := auth.Topic(l.Name)
		if l.Of == Group {
			resource = auth.Group(l.Name)
		}
		if l.Name != "" && !mayDescribe(resource) {
			shown[i].Name = ""
			shown[i].Count = Count{}
			shown[i].Hidden = true
		}
	}
	return shown
}

// A Refusal is the result of Verdict.Check. To Kafka's clients it is a POLICY_VIOLATION.
type Refusal struct {
	Losses []Loss // at least one; all or none are protected
}

func (r Refusal) Unwrap() error { return kerr.PolicyViolation }

func (r Refusal) Error() string {
	lines := describe(r.Losses, refusalNames)
	if more := len(lines) - refusalLines; more > 0 {
		lines = append(lines[:refusalLines], fmt.Sprintf("and %d more", more))
	}
	remedy := "to go ahead anyway, give --accept-loss (accept_loss in JSON)"
	if r.Losses[0].Protected {
		remedy = protectionRemedy
	}
	return textio.Printable(strings.Join(append(lines, remedy), "; "))
}

// NeedsAcceptance is the last warning of a dry run whose change would be refused.
const NeedsAcceptance = "without --accept-loss, this change is refused"

const protectionRemedy = "a protected topic must keep its records: give it the present value as its own setting, or make the change while " +
	config.DeletionProtection + " is false, and set that in a change of its own"
