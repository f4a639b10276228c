package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// Gap is a range of offsets that a partition had when a backup was planned, and that the backup
// lacks because retention or a trim overtook it. Manifest.Unrepaired and Corrupt use it for their ranges too.
type Gap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Next      int64  `json:"next_offset"` // after the last
}

func checkGaps(gaps []Gap) error {
	for _, g := range gaps {
		if !validTopic(g.Topic) || g.Partition < 0 || g.First < 0 || g.Next <= g.First {
			return fmt.Errorf("invalid gap in %.300q/%d from %d to %d", g.Topic, g.Partition, g.First, g.Next)
		}
	}
	return nil
}

// Whole reports whether the backup is complete and known to lack nothing.
func (m *Manifest) Whole() bool {
	unknown := m.GapsUnknown != "" || m.Unchecked != ""
	return m.Complete() && !m.Partial() && !unknown
}

// Partial reports whether the backup is known to lack records or group offsets.
func (m *Manifest) Partial() bool {
	return len(m.Gaps)+len(m.Unrepaired)+len(m.Corrupt)+len(m.Missing)+len(m.LeftOut)+len(m.Deleted) > 0
}

// starts returns the partitions' log starts by partKey.
func (m *Manifest) starts() map[string]int64 {
	all := make(map[string]int64)
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			all[partKey(t.ID, int32(i))] = p.Start
		}
	}
	return all
}

// setGaps combines the gaps inside the parts with those between the planned and the actual starts.
func (m *Manifest) setGaps(planned map[string]int64, inside []Gap) {
	m.Gaps = append([]Gap{}, inside...)
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if start, ok := planned[partKey(t.ID, int32(i))]; ok && start < p.Start {
				m.Gaps = append(m.Gaps, Gap{t.Name, int32(i), start, p.Start})
			}
		}
	}
	slices.SortFunc(m.Gaps, compareGaps)
}

func compareGaps(a, b Gap) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First))
}

// readWithGaps is readManifest, and also derives the gaps that an older release has not recorded.
func readWithGaps(ctx context.Context, place Place, l Listed) (Manifest, error) {
	m, err := readManifest(ctx, place, l)
	if err != nil || !m.Complete() || m.Gaps != nil {
		return m, err
	}
	if l.plan == "" {
		m.GapsUnknown = "its plan is missing"
		return m, nil
	}
	var stored contents
	plan, err := readManifest(ctx, place, Listed{ID: l.ID, name: l.plan, sha256: file{name: l.plan}.documentSum()})
	if err == nil && plan.Gaps != nil { // the older release has resumed a newer one's work
		stored, err = readContents(ctx, place, &m)
	}
	if err != nil {
		m.GapsUnknown = err.Error()
	} else {
		m.setGaps(plan.starts(), stored.gaps)
	}
	return m, ctx.Err()
}
