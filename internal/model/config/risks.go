package config

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// A Risk says in which direction a change of a setting loses what. Package losses applies it.
type Risk struct {
	When   Direction
	If     Condition
	Kind   LossKind
	Effect string // the words that follow the name of a topic or group in a warning
	// Sooner says that the change only lets compaction begin sooner: min.compaction.lag.ms still limits what it removes.
	Sooner bool
}

// Compacts reports whether compaction causes the loss.
func (r Risk) Compacts() bool { return r.If == Compacted || r.When == AddsCompact }

// DecidesRecords reports whether the change decides which records may go, and not only when they do.
func (r Risk) DecidesRecords() bool { return r.Kind == LosesRecords && !r.Sooner }

// LossKind says what is lost.
type LossKind string

// The values of LossKind.
const (
	LosesRecords     LossKind = "records"
	LosesOffsets     LossKind = "group_offsets"
	LosesJobs        LossKind = "jobs"
	LosesDeadLetters LossKind = "dead_letters"
	LosesCopies      LossKind = "copies"
	LosesProtection  LossKind = "protection"
	LosesTimestamps  LossKind = "timestamps"
	LosesProducers   LossKind = "producers"
	LosesAccess      LossKind = "access"
)

// Destroys reports whether data is deleted or skipped. The other kinds can be undone.
func (k LossKind) Destroys() bool {
	return k == LosesRecords || k == LosesOffsets || k == LosesJobs || k == LosesDeadLetters
}

// A Direction is a way in which a value changes. Its text is the manual's.
type Direction string

// The values of Direction.
const (
	Lowered     Direction = "lowered" // a negative number is no limit
	TurnedOn    Direction = "turned on"
	TurnedOff   Direction = "turned off"
	Changed     Direction = "changed"
	Emptied     Direction = "emptied"
	AddsDelete  Direction = "`delete` added"
	AddsCompact Direction = "`compact` added"
	StartsLater Direction = "a later start"
)

// Between reports whether a change goes in this direction.
func (d Direction) Between(from, to string) bool {
	if !d.Reaches(to) {
		return false
	}
	switch d {
	case Lowered:
		return lowered(from, to)
	case Changed:
		return strings.TrimSpace(from) != strings.TrimSpace(to)
	case StartsLater:
		return startAge(to) < startAge(from)
	}
	return !d.Reaches(from)
}

// Reaches reports whether a change in this direction can end at a value.
func (d Direction) Reaches(value string) bool {
	switch d {
	case Lowered:
		return number(value) >= 0
	case TurnedOn:
		return Bool(value)
	case TurnedOff:
		return !Bool(value)
	case Emptied:
		return strings.TrimSpace(value) == ""
	case AddsDelete:
		return slices.Contains(Items(value), "delete")
	case AddsCompact:
		return slices.Contains(Items(value), "compact")
	}
	return true
}

func lowered(from, to string) bool {
	if number(from) != number(to) && number(from) != 0 && number(to) != 0 { // a float64 cannot tell large ones apart
		return number(from) < 0 || number(to) < number(from)
	}
	was, errFrom := strconv.ParseFloat(strings.TrimSpace(from), 64)
	now, errTo := strconv.ParseFloat(strings.TrimSpace(to), 64)
	return errFrom == nil && errTo == nil && (was < 0 || now < was)
}

// startAge returns the age of the oldest record that a value of ShareOffsetReset reads.
func startAge(value string) int64 {
	value = strings.TrimSpace(value)
	if value == "earliest" {
		return math.MaxInt64
	}
	age, _ := resetAge(value)
	return int64(age)
}

// A Condition says which topics or groups a Risk concerns. Its text is the manual's.
type Condition string

// The values of Condition. Without one, a Risk concerns all.
const (
	Expiring       Condition = "retention applies"
	Compacted      Condition = "the topic is compacted"
	StaysTiered    Condition = "the topic is tiered"
	WasTiered      Condition = "the topic was tiered"
	Untiered       Condition = "tiering was turned off"
	AboveMajority  Condition = "it was above a majority"
	TakesLetters   Condition = "the topic takes dead letters"
	WithLetters    Condition = "the group has a dead-letter topic"
	WithoutLetters Condition = "the group has no dead-letter topic"
)

const (
	mayLoseRecords = "may lose records"
	untilExpiry    = ", and a redrive cannot return them once their records expire"
)

// The values of Def.Risks that several rows share.
var (
	losesNothing   = []Risk{}
	expiresMore    = []Risk{{When: Lowered, If: Expiring, Kind: LosesRecords, Effect: mayLoseRecords}}
	compactsMore   = []Risk{{When: Lowered, If: Compacted, Kind: LosesRecords, Effect: mayLoseRecords}}
	compactsSooner = []Risk{{When: Lowered, If: Compacted, Kind: LosesRecords, Effect: mayLoseRecords, Sooner: true}}
)

// Loses returns the risks of a change: the row's own, or those of the setting that it decides.
func (d *Def) Loses() []Risk {
	if d.Decides == "" {
		return d.Risks
	}
	if decided, ok := topicDefs[d.Decides]; ok {
		return decided.Risks
	}
	return groupDefs[d.Decides].Risks
}

// CanLose reports whether some change of the setting loses that.
func (d *Def) CanLose(kind LossKind) bool {
	return slices.ContainsFunc(d.Loses(), func(r Risk) bool { return r.Kind == kind })
}

// TopicRows returns the topic configurations that are chosen, in the order of their names.
func TopicRows(chosen func(*Def) bool) []*Def { return rows(topicDefs, chosen) }

// GroupRows is TopicRows for groups.
func GroupRows(chosen func(*Def) bool) []*Def { return rows(groupDefs, chosen) }

// BrokerRows is TopicRows for brokers.
func BrokerRows(chosen func(*Def) bool) []*Def { return rows(brokerDefs, chosen) }

func rows(defs map[string]*Def, chosen func(*Def) bool) (all []*Def) {
	for _, d := range defs {
		if chosen(d) {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b *Def) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// NamesOf returns the names of some rows.
func NamesOf(rows []*Def) []string {
	all := make([]string, len(rows))
	for i, d := range rows {
		all[i] = d.Name
	}
	return all
}

// CopiesLettersTo reports whether a group with these settings copies the keys and values of its failed jobs to a topic.
func (b Brokers) CopiesLettersTo(topic string, group map[string]string) bool {
	return b.GroupValue(group, DeadLetterTopic) == topic && b.ShareSettings(group).CopyRecords
}
