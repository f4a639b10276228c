package group

import "time"

// A sighting says since when an offset is known whose retention begins in the future, because the
// cluster's time was ahead. It holds while the offset and its group stay as they are.
type sighting struct {
	committed committed
	changed   int64
	at        time.Time // by Config.Monotonic
}

// sight records an offset in g.future if its retention begins in the future, or did at the last check. It
// reports whether that was a whole retention ago, which is safe even if the present time is the wrong one.
func (m *Machine) sight(g *group, last map[topicPartition]sighting, p topicPartition, o *offset, begins int64, retention time.Duration) (expired bool) {
	s, known := last[p]
	if !known || s.committed != o.committed || s.changed != g.changed {
		if begins <= m.now.UnixMilli() || o.postdated || m.cfg.Monotonic == nil {
			return false
		}
		s = sighting{o.committed, g.changed, m.cfg.Monotonic()}
	}
	if m.cfg.Followed != nil {
		if _, mirrored := m.cfg.Followed(p.topic); mirrored { // no renewal would be due
			return false
		}
	}
	if g.future == nil {
		g.future = make(map[topicPartition]sighting)
	}
	g.future[p] = s
	age := m.cfg.Monotonic().Sub(s.at)
	if o.expires >= 0 {
		return age.Milliseconds() >= o.expires-o.at
	}
	return retention >= 0 && age >= retention
}
