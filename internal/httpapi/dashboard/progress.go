package dashboard

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/trend"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// LagPoint is a group's lag at one time.
type LagPoint struct {
	At      int64   `json:"t"`
	Step    int64   `json:"step"`
	Records float64 `json:"records"`
	Seconds float64 `json:"seconds"`
}

// progress returns the reports on the topics that the viewer may describe.
func (v *viewer) progress(all []progress.Topic) []progress.Topic {
	seen := slices.DeleteFunc(slices.Clone(all), func(t progress.Topic) bool { return !v.sees(auth.Describe, auth.Topic(t.Name)) })
	for i := range seen {
		seen[i].Gaps = nil // the lags already leave them out
	}
	return seen
}

// setProgress completes a viewer's copy of a group.
func (g *GroupDetails) setProgress(topics []progress.Topic) {
	g.Progress, g.LagSeconds = progress.Summarize(topics), make(map[string]map[int32]float64)
	g.Stalls = make(map[string][]progress.Stall)
	for _, t := range topics {
		g.LagSeconds[t.Name] = t.Ages
		g.Suspect = g.Suspect || t.Suspect
		if len(t.Stalls) > 0 && g.Progress.Verdict == progress.Stalled {
			g.Stalls[t.Name] = t.Stalls
		}
	}
	for age, step := range trend.Points {
		p, measured := LagPoint{At: time.UnixMilli(g.At).Add(-age).UnixMilli(), Step: step.Milliseconds()}, false
		for _, t := range topics {
			if lag, known := t.History.At(age); known {
				p.Records, p.Seconds, measured = p.Records+lag[0], max(p.Seconds, lag[1]), true
			}
		}
		if measured {
			g.Points = append(g.Points, p)
		}
	}
}
