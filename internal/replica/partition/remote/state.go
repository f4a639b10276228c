package remote

import (
	"errors"
	"fmt"
	"slices"
)

const (
	// RunLength is the most segments that a run has.
	RunLength = 1024
	// MaxAbandoned is how many abandoned uploads a State can name. One must be forgotten before another can begin.
	MaxAbandoned = 16
)

// Name identifies the objects of one upload within a partition. It is never reused.
type Name struct {
	Base int64  `json:"base"` // the first offset that the segment covers; its first batch may begin elsewhere
	ID   uint64 `json:"id,string"`
}

// Log returns the name of the object with the batches, below the partition's prefix.
func (n Name) Log() string { return fmt.Sprintf("%020d-%016x.log", n.Base, n.ID) }

// Index returns the name of the index object, below the partition's prefix.
func (n Name) Index() string { return fmt.Sprintf("%020d-%016x.index", n.Base, n.ID) }

// ParseName is the inverse of Log and Index.
func ParseName(object string) (n Name, ok bool) {
	_, err := fmt.Sscanf(object, "%20d-%16x", &n.Base, &n.ID)
	return n, err == nil && n.ID != 0 && (object == n.Log() || object == n.Index())
}

// Extent summarizes consecutive batches.
type Extent struct {
	Next  int64 `json:"next"` // the offset after the last batch
	Bytes int64 `json:"bytes"`
	// MaxTimestamp, in Unix ms, is at least that of every record.
	MaxTimestamp int64 `json:"max_ts"`
}

// Span returns the Extent of a type that embeds one.
func (e Extent) Span() Extent { return e }

func (e Extent) join(next Extent) Extent {
	return Extent{next.Next, e.Bytes + next.Bytes, max(e.MaxTimestamp, next.MaxTimestamp)}
}

// Segment describes a remote segment.
type Segment struct {
	Name
	Extent
	IndexBytes uint32 `json:"index_bytes"`
	IndexCRC   uint32 `json:"index_crc"`
}

// Run summarizes consecutive segments. Its Bytes exclude those that were deleted.
type Run struct {
	Extent
	// Newest has the index that lists the run. Previous precedes it, so that one corrupt index hides no
	// other segment.
	Newest   Segment `json:"newest"`
	Previous Segment `json:"previous,omitzero"`
	// Oldest is the first segment that was not deleted. It tells when retention is due.
	Oldest Extent `json:"oldest"`
}

// Abandoned is an upload that can no longer be recorded, and may have left objects.
type Abandoned struct {
	Name
	Since int64 `json:"since"` // Unix ms
}

// State says which tier has which offsets. A copy never changes. Start ≤ Local ≤ End() always holds.
type State struct {
	Start int64 `json:"start"` // the log start
	Local int64 `json:"local"` // the local start: records below it are only in the store
	// EvictedTimestamp is at least the timestamp of every record in [Start, Local).
	EvictedTimestamp int64 `json:"evicted_ts,omitempty"`

	// Store is the id of the store, for as long as that may hold an object of the partition.
	Store     string      `json:"store,omitempty"`
	Runs      []Run       `json:"runs,omitempty"`
	Pending   Name        `json:"pending,omitzero"` // the upload in progress
	Abandoned []Abandoned `json:"abandoned,omitempty"`
	// Discarded says that tiering was disabled, and all runs are to be deleted.
	Discarded bool `json:"discarded,omitempty"`
	// Epoch is the greatest Begin.Epoch.
	Epoch int32 `json:"epoch,omitempty"`
	// Writers have uploaded the runs. They are recorded from feature level 7 on.
	Writers []Writer `json:"writers,omitempty"`
	// Lost are the local segments whose objects a verification has rejected. They are not evicted until they are replaced.
	Lost []Segment `json:"lost,omitempty"`
}

// End returns the first offset, from the log start on, that is not in the store.
func (s State) End() int64 {
	if len(s.Runs) == 0 || s.Discarded {
		return s.Start
	}
	return max(s.Start, s.Runs[len(s.Runs)-1].Next)
}

// Bytes returns the size of the recorded segments.
func (s State) Bytes() (bytes int64) {
	for _, r := range s.Runs {
		bytes += r.Bytes
	}
	return bytes
}

// Obsolete reports whether recorded batches may be deleted.
func (s State) Obsolete(e Extent) bool { return s.Discarded || e.Next <= s.Start }

// Validate checks a State from a manifest whose log has the given next offset.
func (s State) Validate(next int64) error {
	if s.Start < 0 || s.Local < s.Start || s.End() < s.Local || next < s.End() {
		return fmt.Errorf("log start %d, local start %d, remote end %d and next offset %d are out of order", s.Start, s.Local, s.End(), next)
	}
	return nil
}

// WithStart raises the log start.
func (s State) WithStart(offset int64) State {
	s.Start, s.Local = max(s.Start, offset), max(s.Local, offset)
	if s.Start == s.Local {
		s.EvictedTimestamp = 0
	}
	return s
}

// Rewound returns the State of a log that was emptied at the time now, in Unix ms. It gives up all objects.
func (s State) Rewound(now int64) State {
	s, _ = s.Apply(Change{Discard: true}, now) // which is never outdated
	s.Start, s.Local = 0, 0
	return s
}

// A Change is the payload of a raft entry, as JSON. One of its fields is set.
type Change struct {
	Begin    *Begin    `json:"begin,omitempty"`
	Uploaded *Uploaded `json:"uploaded,omitempty"`
	Replaced *Replaced `json:"replaced,omitempty"` // needs feature level 7
	Lost     *Segment  `json:"lost,omitempty"`     // needs feature level 7
	Abandon  *Name     `json:"abandon,omitempty"`  // gives up the pending upload
	Forget   *Name     `json:"forget,omitempty"`   // drops an unfinished upload, whose objects are deleted or must stay
	Evict    *Evict    `json:"evict,omitempty"`
	Deleted  *Deleted  `json:"deleted,omitempty"`
	Discard  bool      `json:"discard,omitempty"` // raises the log start to the local start, and gives up all objects
}

// Begin announces an upload, and abandons the pending one.
type Begin struct {
	Name
	Store string `json:"store"`
	Epoch int32  `json:"epoch,omitempty"` // of the leader's settings
	// Compactions is how many had been decided when the segment was read.
	Compactions int64 `json:"compactions,omitempty"`
	// Again announces the replacement of a lost segment. It needs feature level 7.
	Again bool `json:"again,omitempty"`
}

// Uploaded records the pending upload.
type Uploaded struct {
	Segment
	// After is the last segment that its index lists. Without one, the segment begins a run.
	After Name `json:"after,omitzero"`
	// Signed has the segment's Writer recorded. It needs feature level 7.
	Signed bool `json:"signed,omitempty"`
}

// Evict raises the local start.
type Evict struct {
	Offset       int64 `json:"offset"`
	MaxTimestamp int64 `json:"max_ts"` // of the evicted records
	// Urgent has the replicas remove the files at once.
	Urgent bool `json:"urgent,omitempty"`
}

// Deleted records that the oldest segments of the first run are gone.
type Deleted struct {
	Run    Name   `json:"run"` // of its newest segment
	Oldest Extent `json:"oldest,omitzero"`
	Left   int64  `json:"left"` // the run's remaining bytes
}

// ErrOutdated refuses a Change that was made for another State.
var ErrOutdated = errors.New("the partition's tiered state has changed meanwhile")

// Apply returns the State after a change at the leader's time, in Unix ms, or ErrOutdated.
func (s State) Apply(c Change, now int64) (State, error) {
	switch {
	case c.Begin != nil && s.canBegin(*c.Begin):
		s.abandon(now)
		s.Pending, s.Store, s.Epoch = c.Begin.Name, c.Begin.Store, max(s.Epoch, c.Begin.Epoch)
	case c.Uploaded != nil && s.canRecord(*c.Uploaded):
		s.record(*c.Uploaded)
	case c.Replaced != nil && s.canReplace(*c.Replaced):
		s.replace(*c.Replaced, now)
	case c.Lost != nil:
		s.Lost = append(s.lostWithout(c.Lost.Name), *c.Lost)
	case c.Abandon != nil && *c.Abandon == s.Pending:
		s.abandon(now)
	case c.Forget != nil && *c.Forget == s.Pending:
		s.Pending = Name{}
	case c.Forget != nil:
		s.Abandoned = slices.DeleteFunc(slices.Clone(s.Abandoned), func(a Abandoned) bool { return a.Name == *c.Forget })
	case c.Evict != nil && c.Evict.Offset > s.Local && c.Evict.Offset <= s.End():
		s.Local, s.EvictedTimestamp = c.Evict.Offset, max(s.EvictedTimestamp, c.Evict.MaxTimestamp)
	case c.Deleted != nil && len(s.Runs) > 0 && s.Runs[0].Newest.Name == c.Deleted.Run && c.Deleted.Left < s.Runs[0].Bytes:
		if c.Deleted.Left > 0 {
			s.Runs = slices.Clone(s.Runs)
			s.Runs[0].Oldest, s.Runs[0].Bytes = c.Deleted.Oldest, c.Deleted.Left
		} else if s.Obsolete(s.Runs[0].Extent) {
			s.Runs = s.Runs[1:]
		}
	case c.Discard:
		s = s.WithStart(s.Local)
		s.abandon(now)
		s.Discarded = true
	default:
		return s, ErrOutdated
	}
	s.Lost = s.lostWithout(Name{})
	if len(s.Abandoned) == 0 {
		s.Abandoned = nil
	}
	if len(s.Runs) == 0 {
		s.Runs, s.Writers, s.Discarded = nil, nil, false
		if s.Pending == (Name{}) && s.Abandoned == nil {
			s.Store, s.Epoch = "", 0
		}
	}
	return s, nil
}

func (s *State) canBegin(b Begin) bool {
	fits := b.Base == s.End()
	if b.Again {
		fits = s.Local <= b.Base && b.Base < s.End()
	}
	return !s.Discarded && !s.Unfinished(b.Name) && b.ID != 0 && fits && len(s.Abandoned) < MaxAbandoned &&
		b.Store != "" && (s.Store == "" || s.Store == b.Store)
}

// canRecord allows for a log start that has risen since Begin.
func (s *State) canRecord(u Uploaded) bool {
	continues := u.After == Name{} || len(s.Runs) > 0 && s.Runs[len(s.Runs)-1].Newest.Name == u.After
	follows := len(s.Runs) == 0 || s.Runs[len(s.Runs)-1].Next <= u.Base
	return follows && u.ID != 0 && u.Name == s.Pending && u.Next > u.Base && u.Bytes > 0 && continues
}

func (s *State) record(u Uploaded) {
	*s = s.WithWriter(u.Segment, u.Signed)
	s.Pending, s.Runs = Name{}, slices.Clone(s.Runs)
	if u.After == (Name{}) {
		s.Runs = append(s.Runs, Run{Extent: u.Extent, Newest: u.Segment, Oldest: u.Extent})
		return
	}
	r := &s.Runs[len(s.Runs)-1]
	r.Extent, r.Previous, r.Newest = r.join(u.Extent), r.Newest, u.Segment
}

func (s *State) abandon(now int64) {
	if s.Pending != (Name{}) {
		s.Abandoned, s.Pending = append(slices.Clip(s.Abandoned), Abandoned{s.Pending, now}), Name{}
	}
}
