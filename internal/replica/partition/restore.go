package partition

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
)

// Errors of a restore from a backup, which routes and stored formats call a refill.
var (
	// ErrRefilling: the partition is being restored, and refuses other writes.
	ErrRefilling = errors.New("the partition is being restored from a backup")
	// ErrNotEmpty: the partition has already assigned offsets, so it cannot be restored.
	ErrNotEmpty = errors.New("the partition is not empty")
	// ErrNoRefill: no restore with this token is in progress.
	ErrNoRefill = errors.New("the partition is not being restored from this backup")
	// ErrRefillData: the batches do not follow those already restored.
	ErrRefillData = errors.New("the batches do not fit")
)

// Refill is the progress of a partition's restore from a backup.
type Refill struct {
	// Token identifies the backup. It is 0 unless a restore is in progress.
	Token int64 `json:"token"`
	Start int64 `json:"start"` // log start
	Next  int64 `json:"next"`  // offset after the last batch
	// Ended is the token of the completed restore, or 0.
	Ended int64 `json:"ended,omitempty"`
}

// A Restorer fills an empty partition from a backup, through its leader.
type Restorer struct{ p *Partition }

// Progress returns the progress of the restore, or ErrNotLeader.
func (r Restorer) Progress() (Refill, error) {
	o, leading := r.p.Offsets()
	if !leading {
		return Refill{}, ErrNotLeader
	}
	r.p.applyMu.Lock()
	defer r.p.applyMu.Unlock()
	return Refill{r.p.state.refill, o.Start, r.p.next, r.p.state.refilled}, nil
}

// Begin makes an empty partition start at offset, and accept batches only from Fill until End. The
// token, above 0, identifies the backup; repeating the call with the same one changes nothing. Errors:
// ErrNotLeader, ErrNotEmpty, ErrRefilling (for another token), ErrStorage.
func (r Restorer) Begin(token, offset int64) error {
	if token <= 0 || offset < 0 {
		return fmt.Errorf("%w: token %d, offset %d", ErrRefillData, token, offset)
	}
	if err := checkOffset(offset); err != nil {
		return err
	}
	if err := r.p.Mirror().Refusal(); err != nil {
		return err
	}
	return r.propose(nil, kindRefillBegin, token, offset)
}

// Fill stores batches at their own offsets, changing only their leader epoch, and skips those that are
// already stored. It returns when they are applied here; after an error some may be. most is the
// largest batch that every replica's write-ahead log can hold. data belongs to the partition from now
// on. Errors: ErrNotLeader, ErrNoRefill, ErrRefillData, ErrInvalidRecord, ErrStorage, and those of
// record.Batch.ValidateStored.
func (r Restorer) Fill(token int64, data []byte, most int32) error {
	if len(data) == 0 {
		return fmt.Errorf("%w: there are none", ErrRefillData)
	}
	if r.p.space().NoMajority {
		return errNoMajorityWithSpace
	}
	var entries [][]byte
	begin, end := 0, 0 // bounds of the last entry in data
	next := int64(0)
	for rest := data; len(rest) > 0; {
		var b record.Batch
		var err error
		if b, rest, err = record.NextBatch(rest); err != nil {
			return err
		}
		if err := r.p.cfg.checkForeign(b, next, most); err != nil {
			return err
		}
		next = b.LastOffset() + 1
		if end > begin && end+len(b)-begin > maxEntryBytes {
			entries, begin = append(entries, data[begin:end:end]), end
		}
		end += len(b)
	}
	for _, entry := range append(entries, data[begin:]) {
		if err := r.propose(entry, kindRefill, token); err != nil {
			return err
		}
	}
	return nil
}

// checkForeign validates a batch of another cluster, which must begin at next or later and have at most
// that many bytes.
func (c *Config) checkForeign(b record.Batch, next int64, most int32) error {
	if err := b.ValidateStored(); err != nil {
		return err
	}
	if err := c.checkLevel(b); err != nil {
		return err
	}
	if (b.Transactional() || b.Control()) && !c.allows(kindTransactions) {
		return fmt.Errorf("%w: transactions need feature level %d: raftsman cluster level --raise", ErrInvalidRecord, featurelevel.Transactions)
	}
	if _, ok := b.Marker(); b.Control() && b.NumRecords() > 0 && (!ok || b.LastOffsetDelta() > 0) {
		return fmt.Errorf("%w: the control batch at offset %d is no transaction marker", ErrInvalidRecord, b.BaseOffset())
	}
	if b.BaseOffset() < next || b.LastOffset() < b.BaseOffset() {
		return fmt.Errorf("%w: a batch from %d to %d after offset %d", ErrRefillData, b.BaseOffset(), b.LastOffset(), next)
	}
	if err := checkOffset(b.LastOffset()); err != nil {
		return err
	}
	if len(b) > int(most) {
		return fmt.Errorf("%w: one has %d bytes, and the log of some node takes %d at most: raise --wal-file-size", ErrRefillData, len(b), most)
	}
	return nil
}

// End sets the log start and the next offset, aborts the open transactions, and lets producers write
// again. Errors: ErrNotLeader, ErrNoRefill, ErrRefillData, ErrStorage.
func (r Restorer) End(token, start, next int64) error {
	now, err := r.Progress()
	if err != nil {
		return err
	}
	if now.Token != token {
		return ErrNoRefill
	}
	if err := checkOffset(next); err != nil {
		return err
	}
	return r.propose(nil, kindRefillEnd, start, next)
}

// maxRefillOffset bounds restored offsets, so that later appends cannot overflow.
const maxRefillOffset = 1 << 62

func checkOffset(offset int64) error {
	if offset > maxRefillOffset {
		return fmt.Errorf("%w: offset %d is above 2^62, the limit for a restore", ErrRefillData, offset)
	}
	return nil
}

func (r Restorer) propose(data []byte, k kind, arg ...int64) error {
	if _, leading := r.p.Offsets(); !leading {
		return ErrNotLeader
	}
	if err := r.p.Group().Stopped(); err != nil {
		return err
	}
	return r.p.commit(data, k, arg...)
}
