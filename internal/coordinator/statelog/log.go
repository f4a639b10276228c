package statelog

import (
	"slices"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// Log is a replica of a partition of a coordinator's topic.
type Log interface {
	// Serves says whether the replica leads in a term and has applied all of
	// earlier ones; then its offsets are those of the log.
	Serves(term uint64) (start, end int64, ok bool)
	// Changed returns a channel that is closed when Serves may say something
	// else. Take it before looking.
	Changed() <-chan struct{}
	// Read returns whole batches, back to back, from the one that holds offset on,
	// about maxBytes of them and at least one. The caller owns the bytes.
	Read(offset int64, maxBytes int) ([]byte, error)
	// Append is partition.Partition.Append. A coordinator gives it its term.
	Append(w partition.Write, done func(partition.AppendResult))
	// Outcomes is partition.Partition.Outcomes.
	Outcomes() (open []partition.OpenTransaction, aborted []record.Aborted, err error)
	// MaxBatch is the size of the largest batch that Append takes for now.
	MaxBatch() int
	// Verify returns nil once a majority has confirmed that the replica has led in
	// a term from before the call on.
	Verify(term uint64) error
}

// Of is the log of a replica.
func Of(p *partition.Partition) Log { return partitionLog{p} }

type partitionLog struct{ p *partition.Partition }

func (r partitionLog) Serves(term uint64) (start, end int64, ok bool) {
	o, leading := r.p.Offsets()
	return o.Start, o.HighWatermark, leading && uint64(o.Epoch) == term
}

func (r partitionLog) Changed() <-chan struct{} { return r.p.Changed() }

func (r partitionLog) Read(offset int64, maxBytes int) ([]byte, error) {
	data, _, err := r.p.Read(offset, maxBytes, true)
	if err != nil {
		return nil, err
	}
	defer data.Release()
	return slices.Concat(data.Bytes()...), nil
}

func (r partitionLog) Append(w partition.Write, done func(partition.AppendResult)) {
	r.p.Append(w, done)
}

func (r partitionLog) Outcomes() ([]partition.OpenTransaction, []record.Aborted, error) {
	return r.p.Outcomes()
}

func (r partitionLog) MaxBatch() int { return r.p.MaxBatch() }

func (r partitionLog) Verify(term uint64) error { return r.p.VerifyTerm(term) }
