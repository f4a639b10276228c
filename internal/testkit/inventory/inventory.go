// Package inventory describes all that a cluster shows through the Kafka protocol, and compares two clusters.
// A test of a copy uses it to check that the commands have named each difference:
//
//	before, err := inventory.Take(ctx, source)
//	after, err := inventory.Take(ctx, target)
//	for _, d := range inventory.Diff(before, after) {
//		if !d.NamedIn(output) { t.Errorf("no command named %s", d) }
//	}
//
// It shares no code with the commands, and knows no setting. It does not read records.
package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A Fact is one thing that a cluster has.
type Fact struct {
	// Kind is topic, partition, topic-config, broker-config, group-config, client-metrics-config, group, offset,
	// share-offset, acl, user, quota, transactional-id or delegation-token.
	Kind    string
	Subject string // the name of the topic, group, principal and so on; "" for brokers
	Detail  string // such as a setting or a partition
}

// A Value is the state of a Fact.
type Value struct {
	Text string
	// Default says that nobody has chosen this value of a setting.
	Default bool
	// From is the broker setting from which a setting has its value, if that has another name or owner.
	From string
}

// An Inventory has all facts of a cluster, except those of its internal topics.
type Inventory map[Fact]Value

// A Difference is a fact in which a copy is not like its source. A nil value is missing.
type Difference struct {
	Fact
	Source, Copy *Value
}

// Diff returns the sorted differences. It leaves out a setting that only one cluster knows and nobody has chosen.
func Diff(source, target Inventory) (all []Difference) {
	both := maps.Clone(source)
	maps.Copy(both, target)
	for fact := range both {
		d := Difference{Fact: fact, Source: source.lookUp(fact), Copy: target.lookUp(fact)}
		if d.matters() {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Detail, b.Detail))
	})
	return all
}

func (inv Inventory) lookUp(f Fact) *Value {
	if v, found := inv[f]; found {
		return &v
	}
	return nil
}

func (d Difference) matters() bool {
	if d.Source == nil || d.Copy == nil {
		return !cmp.Or(d.Source, d.Copy).Default
	}
	return d.Source.Text != d.Copy.Text
}

// BetweenDefaults reports whether nobody has chosen either value, so that the programs differ and not the clusters.
func (d Difference) BetweenDefaults() bool {
	return d.Source != nil && d.Source.Default && d.Copy != nil && d.Copy.Default
}

// NamedIn reports whether a line of a text has the subject as a whole word. For a setting, that line must also
// have the setting's name, unless the text names the broker setting that the source's value comes from.
func (d Difference) NamedIn(text string) bool {
	if d.Source != nil && d.Source.From != "" && hasWord(text, d.Source.From) {
		return true
	}
	for line := range strings.Lines(text) {
		if hasWord(line, d.Subject) && (!strings.HasSuffix(d.Kind, "-config") || hasWord(line, d.Detail)) {
			return true
		}
	}
	return false
}

func hasWord(line, word string) bool {
	if word == "" || !strings.Contains(line, word) {
		return word == ""
	}
	return regexp.MustCompile(`(^|[^\w.-])` + regexp.QuoteMeta(word) + `\.?($|[^\w.-])`).MatchString(line)
}

func (d Difference) String() string {
	show := func(v *Value) string {
		if v == nil {
			return "missing"
		}
		return fmt.Sprintf("%q", v.Text)
	}
	return fmt.Sprintf("%s %q %s: %s at the source, %s in the copy", d.Kind, d.Subject, d.Detail, show(d.Source), show(d.Copy))
}
