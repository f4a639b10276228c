package partition

import "cmp"

// An Origin says of which log a promoted partition's first records are a copy. That log's cluster reads
// it, to follow the partition without copying again. It stays true while both logs only grow, so it
// outlasts seals and their cancellations. The zero value means that nothing was copied.
type Origin struct {
	TopicID string        `json:"topic_id,omitempty"`
	End     int64         `json:"end,omitempty"` // the first offset that is not a copy
	Last    MirroredBatch `json:"last,omitzero"`
	Epoch   int32         `json:"epoch,omitempty"` // a leader epoch of that log which reaches End
	Halted  bool          `json:"halted,omitempty"`
	// Stable is the first offset of the transactions that the promotion aborted. It is End if there were
	// none, and 0 if it is unknown.
	Stable int64 `json:"stable,omitempty"`
	// Time, in Unix ms, is no later than the first record from End on.
	Time int64 `json:"time,omitempty"`
	// Retains is the result of Mirror.Retains. It is sent, but never stored.
	Retains *int64 `json:"retains,omitempty"`
}

func (s *MirrorState) origin() Origin {
	switch {
	case s == nil:
		return Origin{}
	case !s.Promoted || s.Source == "" || s.Unverified:
		return s.Earlier
	}
	o := Origin{TopicID: s.Source, End: s.PromotedAt, Last: s.Last, Epoch: s.SourceEpoch, Halted: s.Halted != "", Time: cmp.Or(s.PromotedTime, s.CaughtUp)}
	if s.Aborted == 0 {
		o.Stable = o.End
	} else if len(s.AbortedList) > 0 {
		o.Stable = s.AbortedList[0].First
	}
	return o
}

// Origin returns what the partition has copied. That is not final while it is mirrored.
func (m Mirror) Origin() (o Origin, final bool) {
	if m.Copies() {
		return o, false
	}
	s := m.p.mirror.Load()
	return s.origin(), !s.open()
}

// Retains returns the timestamp from which the topic's retention keeps all records, or 0 if they never expire.
// It returns nil if the partition has reached retention.bytes.
func (m Mirror) Retains() *int64 {
	switch s := m.p.currentSettings(); {
	case !s.CleanupDelete:
	case s.RetentionBytes >= 0 && m.p.Size()+m.p.Tier().State().Bytes() >= s.RetentionBytes:
		return nil
	case s.RetentionTime >= 0:
		return new(max(m.p.cfg.Now().UnixMilli()-s.RetentionTime.Milliseconds(), 0))
	}
	return new(int64)
}
