package report

import (
	"fmt"
	"strings"
)

// Deletes reports whether an entry of a SettingsLoss deletes records at once, or may.
func (e Lost) Deletes() bool { return e.Records > 0 || e.Uncounted > 0 }

// Check returns a Refusal if the entries of a SettingsLoss forbid a promotion or a switch. A failover cannot wait, so
// it is not refused for what would be lost only later. Nobody can accept a loss for a protected topic.
func (l Loss) Check(forced, accepted bool) error {
	protected := l.Where(func(e Lost) bool { return e.Protected && (e.Lasting || e.Deletes()) })
	if len(protected) > 0 {
		return Refusal{Loss: protected}
	}
	lost := l.Where(func(e Lost) bool { return e.Deletes() || e.Lasting && !forced })
	if len(lost) > 0 && !accepted {
		return Refusal{Loss: lost}
	}
	return nil
}

// A Refusal is the result of Loss.Check.
type Refusal struct {
	Loss Loss // at least one entry; all or none are protected
}

func (r Refusal) Error() string { return strings.Join(r.Lines(), "; ") }

// Lines says what would be lost, and ends with what lifts the refusal.
func (r Refusal) Lines() []string {
	var records int64
	var uncounted int
	for _, e := range r.Loss {
		records += e.Records
		uncounted += e.Uncounted
	}
	lines := r.Loss.Brief()
	if records > 0 {
		lines = append(lines, fmt.Sprintf("up to %d of the records here would be deleted at once", records))
	}
	if uncounted > 0 {
		lines = append(lines, fmt.Sprintf("the records of %d of the partitions could not be counted", uncounted))
	}
	if r.Loss[0].Protected {
		return append(lines, "a protected topic must keep its records: correct the setting, or first set deletion.protection.enable=false for it")
	}
	return append(lines, "to go ahead anyway, give --accept-loss (accept_loss in JSON)")
}
