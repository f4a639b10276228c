package losses

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// Kind says what is lost.
type Kind string

// The values of Kind.
const (
	Records     Kind = "records"
	Offsets     Kind = "group_offsets"
	Jobs        Kind = "jobs"
	DeadLetters Kind = "dead_letters"
	Copies      Kind = "copies"
	Protection  Kind = "protection"
	Access      Kind = "access"
)

// Destroys reports whether data is deleted or skipped. The other kinds can be undone.
func (k Kind) Destroys() bool { return k == Records || k == Offsets || k == Jobs || k == DeadLetters }

// Resource is the type of what has a loss.
type Resource string

// The values of Resource.
const (
	Cluster Resource = ""
	Topic   Resource = "topic"
	Group   Resource = "group"
)

// A Loss is one consequence of a change.
type Loss struct {
	Kind   Kind
	Of     Resource
	Name   string // see State
	effect string
	// Setting is the cause, with its values in effect. It is empty for Access.
	Setting, From, To string
}

func lostAccess(principal string, ops []auth.Operation, r auth.Resource) Loss {
	names := make([]string, len(ops))
	for i, op := range ops {
		names[i] = op.String()
	}
	return Loss{Kind: Access, effect: fmt.Sprintf("you (%s) lose your own access: %s on %s", principal, strings.Join(names, ", "), r)}
}

func (l Loss) String() string {
	if l.Of != Cluster && l.Name == "" {
		return l.about(string(l.Of) + "s that inherit the setting")
	}
	return l.about(string(l.Of) + " " + l.Name)
}

func (l Loss) about(subject string) string {
	text := strings.TrimSpace(subject + " " + l.effect)
	if l.Setting == "" {
		return text
	}
	return fmt.Sprintf("%s: %s goes from %s to %s", text, l.Setting, cmp.Or(config.Readable(l.Setting, l.From), `""`), cmp.Or(config.Readable(l.Setting, l.To), `""`))
}

// Describe returns one line for all topics or groups that have the same loss.
func Describe(all []Loss) (lines []string) {
	var distinct []Loss
	names := map[Loss][]string{}
	for _, l := range all {
		name := l.Name
		l.Name = ""
		if _, seen := names[l]; !seen {
			distinct, names[l] = append(distinct, l), nil
		}
		if name != "" {
			names[l] = append(names[l], name)
		}
	}
	for _, l := range distinct {
		if len(names[l]) == 0 {
			lines = append(lines, l.String())
		} else {
			lines = append(lines, l.about(list(l.Of, names[l])))
		}
	}
	return lines
}

// list names all of them, because nothing may be lost unnamed.
func list(of Resource, names []string) string {
	if len(names) == 1 {
		return string(of) + " " + names[0]
	}
	return fmt.Sprintf("%d %ss (%s)", len(names), of, strings.Join(names, ", "))
}
