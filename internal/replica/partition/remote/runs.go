package remote

import "slices"

// IsGap reports whether a Segment only stands for offsets whose objects are unknown. Its Bytes are an estimate.
func (s Segment) IsGap() bool { return s.ID == 0 }

// Gap returns a Segment without objects.
func Gap(base int64, e Extent) Segment {
	e.Bytes = max(e.Bytes, 1)
	return Segment{Name: Name{Base: base}, Extent: e}
}

// EndBefore returns the offset at which the run before the given one ends, or 0.
func (s State) EndBefore(run Run) (end int64) {
	for _, r := range s.Runs {
		if r.Next < run.Oldest.Next {
			end = r.Next
		}
	}
	return end
}

// Floor returns an offset in the first segment of a run that is not recorded as deleted. Run.Oldest alone
// does not give it, because a gap can span several segments.
func (s State) Floor(run Run) int64 {
	if s.Discarded {
		return run.Oldest.Next - 1
	}
	return min(run.Oldest.Next-1, max(s.Start, s.EndBefore(run)))
}

// Unfinished reports whether an upload is pending or abandoned.
func (s State) Unfinished(n Name) bool {
	return n.ID != 0 && n == s.Pending || slices.ContainsFunc(s.Abandoned, func(a Abandoned) bool { return a.Name == n })
}

// RunsOf summarizes consecutive segments. Gaps at the end get their own run, so that the other one has
// an index that lists it.
func RunsOf(segments ...Segment) (runs []Run) {
	named := len(segments)
	for named > 0 && segments[named-1].IsGap() {
		named--
	}
	for _, part := range [][]Segment{segments[:named], segments[named:]} {
		if len(part) > 0 {
			r := Run{Extent: part[0].Extent, Newest: part[0], Oldest: part[0].Extent}
			for _, seg := range part[1:] {
				r.Extent, r.Previous, r.Newest = r.join(seg.Extent), r.Newest, seg
			}
			runs = append(runs, r)
		}
	}
	return runs
}

// Replaced records the pending upload in the place of a lost segment. Indexes never change, so the
// segments after it become a run of their own.
type Replaced struct {
	Segment
	Lost Name  `json:"lost"` // is abandoned, unless it is that of a gap
	Old  []Run `json:"old"`  // consecutive
	New  []Run `json:"new"`  // with the same offsets
}

func (s *State) canReplace(r Replaced) bool {
	if r.ID == 0 || r.Name != s.Pending || len(r.Old) == 0 || len(r.New) == 0 || r.Old[len(r.Old)-1].Next != r.New[len(r.New)-1].Next {
		return false
	}
	at := slices.Index(s.Runs, r.Old[0])
	return at >= 0 && slices.Equal(s.Runs[at:min(at+len(r.Old), len(s.Runs))], r.Old)
}

func (s *State) replace(r Replaced, now int64) {
	*s = s.WithWriter(r.Segment, true)
	at := slices.Index(s.Runs, r.Old[0])
	s.Pending, s.Runs = Name{}, slices.Concat(s.Runs[:at], r.New, s.Runs[at+len(r.Old):])
	if r.Lost.ID != 0 {
		s.Abandoned, s.Lost = append(slices.Clip(s.Abandoned), Abandoned{r.Lost, now}), s.lostWithout(r.Lost)
	}
}

// IsLost reports whether State.Lost has a segment.
func (s State) IsLost(n Name) bool {
	return slices.ContainsFunc(s.Lost, func(seg Segment) bool { return seg.Name == n })
}

// lostWithout returns the other lost segments that can still be replaced.
func (s State) lostWithout(n Name) (lost []Segment) {
	for _, seg := range s.Lost {
		if seg.Name != n && !s.Obsolete(seg.Extent) && max(seg.Base, s.Start) >= s.Local {
			lost = append(lost, seg)
		}
	}
	return lost
}
