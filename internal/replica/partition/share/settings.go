package share

import "time"

// Settings are the configurations of a group that decide about delivery.
type Settings struct {
	LockDuration  time.Duration
	DeliveryLimit int16
	Window        int64 // offsets above the start that may be in flight
	Committed     bool  // read_committed
	NoRenewal     bool

	// A new group begins at the log start with Earliest, ResetAge ago with ByDuration, or else at the end.
	Earliest, ByDuration bool
	ResetAge             time.Duration

	DeadLetterTopic string // empty: rejected and exhausted records are done at once
	CopyRecords     bool   // dead letters have the records' keys and values
}

// failed returns the status of a record that is not delivered again.
func (s Settings) failed(cause Status) Status {
	if s.DeadLetterTopic == "" {
		return Done
	}
	return cause
}

// released returns the status of a record whose delivery has ended without a verdict.
func (s Settings) released(deliveries int16) Status {
	if deliveries >= s.DeliveryLimit {
		return s.failed(Exhausted)
	}
	return Available
}

// suspect returns how many offsets of r may be delivered together, or 0 for no limit. From half the
// delivery limit on they shrink, down to one, so that a poison record does not exhaust its neighbours.
func (s Settings) suspect(r Range) int64 {
	switch threshold := max(2, (s.DeliveryLimit+1)/2); {
	case r.Deliveries < threshold:
		return 0
	case r.Deliveries >= s.DeliveryLimit-1:
		return 1
	default:
		return max((r.End-r.First)>>(r.Deliveries-threshold+1), 1)
	}
}
