package backup

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

// A threat is a setting of the restored topic that may delete restored records.
type threat struct {
	kind           threatKind
	setting, value string
	cut            losses.Cut
	// keeping is a value of the setting that keeps the records.
	keeping string
	// protects says that the topic is protected, and that the setting keeps less than it did.
	protects bool
	// unchosen says that the setting ends the records' lives sooner than it did, and that the user has not asked for that.
	unchosen bool
}

type threatKind int

const (
	// stricter is a setting that keeps less than it did.
	stricter threatKind = iota
	// aged is a retention that is no shorter, but the backup is old.
	aged
	// ordinary is aged for a recent backup. A topic in use always has records at the edge of its retention, so
	// refusing the first of those would refuse every restore.
	ordinary
	// expired is the retention of records that had passed it before the backup.
	expired
)

// threats compares a backed-up topic with the settings that will be in effect for it on each node.
func (r *restorer) threats(t chosen, backupAge time.Duration) (all []threat) {
	for _, defaults := range r.defaults {
		settings := merged(defaults, r.ownSettings(t))
		for _, one := range slices.Concat(r.stricterSettings(t, settings), suspendedLimits(t.Topic, settings, backupAge), aging(t.Topic, settings, backupAge)) {
			if !slices.Contains(all, one) {
				all = append(all, one)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b threat) int { return int(a.kind - b.kind) })
	return all
}

func (r *restorer) stricterSettings(t chosen, settings losses.Settings) (all []threat) {
	for _, l := range destroyed(t.settings(), settings) {
		// A setting that only starts compaction sooner is no reason to doubt a backup that does not know it.
		isGuess := !t.knows(l.Setting) && !slices.Contains(retentionSettings, l.Setting)
		if l.Kind != losses.Records || isGuess {
			continue
		}
		_, given := r.opts.Config[l.Setting]
		given = given && valueOf(r.opts.Config, l.Setting) == l.To
		byAge := l.Cut.Millis >= 0 // a size may never be reached
		one := threat{kind: stricter, setting: l.Setting, value: l.To, cut: l.Cut, keeping: l.From, protects: l.Protected}
		one.unchosen = byAge && !given && t.knows(l.Setting)
		all = append(all, one)
	}
	return all
}

// suspendedLimits are those of a mirrored topic, which did not apply to it. They select what exceeds them by more
// than a segment, since its source may have had that much with the same limits.
func suspendedLimits(t Topic, settings losses.Settings, backupAge time.Duration) (all []threat) {
	if !t.Mirrored || !expires(settings) {
		return nil
	}
	const noOverflow = 1 << 60
	number := func(name string) int64 { return min(config.Number(valueOf(settings, name)), noOverflow) }
	add := func(setting string, cut losses.Cut) {
		if number(setting) >= 0 {
			all = append(all, threat{kind: aged, setting: setting, value: valueOf(settings, setting), cut: cut, keeping: "-1"})
		}
	}
	add("retention.ms", losses.Cut{Millis: number("retention.ms") + number("segment.ms") + backupAge.Milliseconds(), Bytes: -1})
	add("retention.bytes", losses.Cut{Millis: -1, Bytes: number("retention.bytes") + number("segment.bytes")})
	return all
}

func aging(t Topic, settings losses.Settings, backupAge time.Duration) []threat {
	had, has := retentionMillis(t.settings()), retentionMillis(settings)
	if has < 0 {
		return nil
	}
	as := func(kind threatKind) threat {
		return threat{kind: kind, setting: "retention.ms", value: fmt.Sprint(has), cut: losses.Cut{Millis: has, Bytes: -1}, keeping: "-1"}
	}
	isStricter := had < 0 || has < had
	overdue := backupAge.Milliseconds() - (has - had)
	switch {
	case isStricter || overdue <= 0:
		return []threat{as(expired)}
	case overdue <= had/4:
		return []threat{as(ordinary), as(expired)}
	}
	return []threat{as(aged), as(expired)}
}
