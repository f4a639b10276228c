package losses

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Kind says what is lost.
type Kind = config.LossKind

// Some values of Kind.
const (
	Records     = config.LosesRecords
	Offsets     = config.LosesOffsets
	Jobs        = config.LosesJobs
	DeadLetters = config.LosesDeadLetters
	Copies      = config.LosesCopies
	Protection  = config.LosesProtection
	Access      = config.LosesAccess
)

// Resource is the type of what has a loss.
type Resource string

// The values of Resource.
const (
	Cluster Resource = ""
	Topic   Resource = "topic"
	Group   Resource = "group"
)

// A Cut selects the oldest records of each partition. A negative limit does not apply.
type Cut struct {
	Millis  int64 `json:"ms"`                // those that have reached this age; 0 is all of them
	Bytes   int64 `json:"bytes"`             // and those that do not fit into this size
	Evicted bool  `json:"evicted,omitempty"` // instead, those that are only in tiered storage
	// It selects nothing of a partition that has not reached this age or size. They do not apply if they are 0.
	OnceMillis int64 `json:"once_ms,omitempty"`
	OnceBytes  int64 `json:"once_bytes,omitempty"`
}

// AllRecords leaves nothing.
var AllRecords = olderThan(0)

func olderThan(millis int64) Cut { return Cut{Millis: millis, Bytes: -1} }

// A Count says how much of a topic a Cut selects.
type Count struct {
	Records   int64 `json:"records,omitempty"`   // an upper bound
	Uncounted int   `json:"uncounted,omitempty"` // partitions whose leaders gave no count
}

// A Loss is one consequence of a change.
type Loss struct {
	Kind   Kind     `json:"kind"`
	Of     Resource `json:"of,omitempty"`
	Name   string   `json:"name,omitempty"` // see State
	Effect string   `json:"effect"`
	// Setting is the cause, with its values in effect. It is empty for Access.
	Setting string `json:"setting,omitempty"`
	From    string `json:"from,omitempty"`
	To      string `json:"to,omitempty"`
	// Cut has the records at stake, or for Offsets the commits.
	Cut Cut `json:"-"`
	// Compacts says that compaction removes the records. Unlike retention, it also acts on a mirror's copies.
	Compacts bool `json:"-"`
	// Sooner is that of the config.Risk. Such a loss is never Protected, because compaction goes on in a protected topic.
	Sooner bool `json:"-"`
	// Protected says that the records are those of a topic that is protected before or after the change.
	Protected bool `json:"protected,omitempty"`

	// A node sets the remaining fields.

	// Deletes says that records or offsets which exist are affected, or that this is unknown.
	Deletes bool `json:"deletes,omitempty"`
	Count
	// Hidden says that Name and Count were removed, because the caller may not describe the resource.
	Hidden bool `json:"hidden,omitempty"`
}

// AtOnce reports whether a mirror's copy loses the records without a promotion.
func (l Loss) AtOnce() bool { return l.Compacts || l.Cut.Evicted }

func lostAccess(principal string, ops []auth.Operation, r auth.Resource) Loss {
	names := make([]string, len(ops))
	for i, op := range ops {
		names[i] = op.String()
	}
	return Loss{Kind: Access, Effect: fmt.Sprintf("you (%s) lose your own access: %s on %s", principal, strings.Join(names, ", "), r)}
}

func (l Loss) String() string {
	switch {
	case l.Hidden:
		return l.about(string(l.Of) + "s that you may not describe")
	case l.Of != Cluster && l.Name == "":
		return l.about(string(l.Of) + "s that inherit the setting")
	}
	return l.about(string(l.Of) + " " + l.Name)
}

func (l Loss) about(subject string) string {
	text := strings.TrimSpace(subject + " " + l.Effect)
	if l.Setting == "" {
		return text
	}
	return fmt.Sprintf("%s: %s goes from %s to %s%s", text, l.Setting, l.readable(l.From), l.readable(l.To), l.Count.describe())
}

func (l Loss) readable(value string) string {
	if strings.HasSuffix(l.Setting, ".ms") && config.Number(value) == math.MaxInt64 {
		return "forever"
	}
	return cmp.Or(config.Readable(l.Setting, value), `""`)
}

func (c Count) describe() (text string) {
	if c.Records > 0 {
		text = fmt.Sprintf(", which affects up to %d of the existing records", c.Records)
	}
	if c.Uncounted > 0 {
		text += fmt.Sprintf(", and no leader has counted the records of %d of the partitions", c.Uncounted)
	}
	return text
}

// Describe returns one line for all topics or groups that have the same loss. It names all of them, because nothing
// may be lost unnamed.
func Describe(all []Loss) []string { return describe(all, len(all)) }

func describe(all []Loss, maxNames int) (lines []string) {
	var distinct []Loss
	names := map[Loss][]string{}
	sums := map[Loss]Count{}
	for _, l := range all {
		alike := l
		alike.Name = ""
		alike.Count = Count{}
		alike.Cut = Cut{}
		alike.Compacts = false
		alike.Sooner = false
		sum, seen := sums[alike]
		if !seen {
			distinct = append(distinct, alike)
		}
		sums[alike] = Count{Records: sum.Records + l.Records, Uncounted: sum.Uncounted + l.Uncounted}
		if l.Name != "" {
			names[alike] = append(names[alike], l.Name)
		}
	}
	for _, alike := range distinct {
		l := alike
		l.Count = sums[alike]
		if len(names[alike]) == 0 {
			lines = append(lines, l.String())
		} else {
			lines = append(lines, l.about(list(l.Of, names[alike], maxNames)))
		}
	}
	return lines
}

func list(of Resource, names []string, maxNames int) string {
	if len(names) == 1 {
		return string(of) + " " + names[0]
	}
	shown := strings.Join(names[:min(len(names), maxNames)], ", ")
	if len(names) > maxNames {
		shown += ", …"
	}
	return fmt.Sprintf("%d %ss (%s)", len(names), of, shown)
}
