package mirror

import (
	"time"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// rateSamples is over how many intervals rates are averaged.
const rateSamples = 8

// A meter derives a mirror's rates from successive reports.
type meter struct {
	at      time.Time
	last    map[string][]report.Partition
	samples []sample
}

type sample struct{ seconds, copied, gained float64 }

// record compares each partition with itself, so that new topics and missing reports cause no jumps.
func (m *meter) record(now time.Time, local map[string][]report.Partition) {
	s, measured := sample{seconds: now.Sub(m.at).Seconds()}, false
	for topic, partitions := range local {
		for i, was := range m.last[topic][:min(len(partitions), len(m.last[topic]))] {
			p := partitions[i]
			if was.Leader == noLeader || p.Leader == noLeader {
				continue
			}
			measured = true
			s.copied += float64(max(p.End-max(was.End, p.Start), 0))
			if was.Lag != nil && p.Lag != nil {
				s.gained += float64(*was.Lag - *p.Lag)
			}
		}
	}
	if m.at, m.last = now, local; measured {
		m.samples = append(m.samples[max(len(m.samples)+1-rateSamples, 0):], s)
	} else {
		m.samples = nil
	}
}

// rates returns observation.Rate and observation.Gain.
func (m *meter) rates() (copied *float64, gain float64) {
	var total sample
	for _, s := range m.samples {
		total = sample{total.seconds + s.seconds, total.copied + s.copied, total.gained + s.gained}
	}
	if total.seconds <= 0 {
		return nil, 0
	}
	return new(total.copied / total.seconds), total.gained / total.seconds
}
