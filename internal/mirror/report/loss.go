package report

import (
	"fmt"
	"slices"
)

// Loss is what a failover would lose now, the worst first. Package loss computes it.
type Loss []Lost

// Lost is one entry of a Loss.
type Lost struct {
	Kind   LossKind `json:"kind"`
	Topics []string `json:"topics,omitempty"` // none: it concerns all
	Group  string   `json:"group,omitempty"`
	// Count is the number of offsets, of transactions, or of partitions with unknown lag. Otherwise it is 1.
	Count   int64   `json:"count"`
	Seconds float64 `json:"seconds,omitempty"` // how far the records or group offsets are behind
	Message string  `json:"message"`           // names the subject, the cause and any remedy

	Lasting        bool `json:"lasting,omitempty"` // it would remain some seconds after the source's clients have stopped
	Stuck          bool `json:"stuck,omitempty"`   // a fault keeps it from shrinking, so it is also lasting
	HoldsPromotion bool `json:"holds_promotion,omitempty"`

	// These belong to a SettingsLoss.
	Records   int64 `json:"records,omitempty"`   // at most so many are deleted at once
	Uncounted int   `json:"uncounted,omitempty"` // partitions whose leaders gave no count
	Protected bool  `json:"protected,omitempty"` // the records are a protected topic's
}

// LossKind says what would be lost.
type LossKind string

// The values of LossKind.
const (
	LostRecords       LossKind = "records"
	LostTransactions  LossKind = "transactions"
	LostTopics        LossKind = "topics" // or their latest partitions and settings
	LostOffsets       LossKind = "group_offsets"
	LostGroupSettings LossKind = "group_settings"
	LostACLs          LossKind = "acls"
	LostUnknown       LossKind = "unknown" // something could not be compared with the source
)

// LostAccess is the kind of the entries of a SettingsLoss that would lock clients out.
const LostAccess LossKind = "access"

// LossKinds lists the values of LossKind.
func LossKinds() []LossKind {
	return []LossKind{LostRecords, LostTransactions, LostTopics, LostOffsets, LostGroupSettings, LostACLs, LostUnknown}
}

// Concerns reports whether the entry applies to a failover of the selected topics.
func (e Lost) Concerns(selected func(topic string) bool) bool {
	return len(e.Topics) == 0 || slices.ContainsFunc(e.Topics, selected)
}

// Where returns the entries that meet a condition, in a new slice.
func (l Loss) Where(keep func(Lost) bool) Loss {
	return slices.DeleteFunc(append(Loss{}, l...), func(e Lost) bool { return !keep(e) })
}

// Known leaves out what could not be compared.
func (l Loss) Known() Loss { return l.Where(func(e Lost) bool { return e.Kind != LostUnknown }) }

// Lasting describes the part that would remain some seconds after the source's clients have stopped.
func (l Loss) Lasting() []string { return l.Where(func(e Lost) bool { return e.Lasting }).Brief() }

// Brief returns the first messages, and counts the rest.
func (l Loss) Brief() (lines []string) {
	const shown = 8
	for _, e := range l[:min(len(l), shown)] {
		lines = append(lines, e.Message)
	}
	if len(l) > shown {
		lines = append(lines, fmt.Sprintf("and %d more", len(l)-shown))
	}
	return lines
}
