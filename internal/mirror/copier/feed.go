package copier

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

const (
	// slowRetry is the pause after a failure that only an operator ends, because each attempt fetches records.
	slowRetry = 5 * time.Second
	// An idle compacted partition replicates its time of catching up after an eighth of
	// delete.retention.ms, and at most this often.
	minHeartbeat = 10 * time.Second
)

var errDiskFull = fmt.Errorf("%w: the leader's disk is full", partition.ErrStorage)

type stage uint8

const (
	unverified stage = iota
	comparing        // the next fetch confirms the topic id and the last batch
	copying
)

// A feed copies one partition along one route. Only its fetcher's goroutine uses the fields that are not atomic.
type feed struct {
	*progress
	route
	router *router

	retired  atomic.Bool // the router has replaced or dropped the feed
	policy   atomic.Pointer[policy]
	inFlight atomic.Int32
	failure  atomic.Pointer[error] // of the first step that failed

	stage     stage
	attempt   int // counts the verifications
	retryAt   time.Time
	truncated string    // see truncation
	servedAt  time.Time // when the feed last got a batch, or had none to get

	reversed bool                 // the partition's origin is not verified yet
	verdict  partition.MirrorStep // see checkOrigin

	// The partition's state once the steps in flight are applied.
	first, next int64
	last        partition.MirroredBatch
	stored      partition.SourcePosition

	sourceStart int64
	sourceEnd   int64 // -1 until a fetch has told it
}

// load reads the partition's state if the feed is due to be verified, and reports whether it is.
func (f *feed) load() bool {
	idle := f.inFlight.Load() == 0
	if err := f.failure.Swap(nil); err != nil && f.stage != unverified {
		f.retry(recordsError{fmt.Errorf("store the records: %w", *err)})
	}
	if f.stage != unverified || !idle || time.Now().Before(f.retryAt) {
		return false
	}
	local := f.mirror.Progress()
	if f.leaderEpoch < local.SourceEpoch { // a deposed leader's log proves nothing
		f.retry(obstaclef(sourceBehind, "the source's leader epoch went back from %d to %d: it may have been restored from an older copy", local.SourceEpoch, f.leaderEpoch))
		return false
	}
	f.first, f.next, f.last, f.stored = local.Offsets.Start, local.Offsets.HighWatermark, local.Last, local.SourcePosition
	f.sourceEnd, f.servedAt, f.attempt, f.reversed = -1, time.Now(), f.attempt+1, local.Unverified
	return true
}

// retry reports a problem, and starts over after a pause.
func (f *feed) retry(err error) {
	f.stage, f.retryAt = unverified, time.Now().Add(retryInterval)
	if isObstacle(err) || errors.Is(err, partition.ErrStorage) {
		f.retryAt = time.Now().Add(slowRetry)
	}
	if !f.retired.Load() {
		f.router.stale.Store(true)
		f.fail(err)
	}
}

// halt stops the partition for good.
func (f *feed) halt(reason string, held *slot) {
	f.router.log.Error("a mirrored partition has halted", "topic", f.topic, "partition", f.index, "reason", reason,
		"do", causeOf(reason, false).remedy(f.router.name, f.topic))
	f.store(partition.MirrorStep{Halt: reason}, nil, held)
	f.retry(errors.New(reason))
}

// rereads reports whether the next fetch is for the last batch that was copied.
func (f *feed) rereads() bool { return f.stage == comparing && f.last.End > f.sourceStart }

// wants returns the offset and size of the next fetch.
func (f *feed) wants(maxBytes int32) (int64, int32) {
	if f.rereads() {
		return f.last.End - 1, f.last.Bytes
	}
	if f.reversed { // the response only confirms the topic's id
		maxBytes = 1
	}
	return max(f.next, f.sourceStart), maxBytes
}

// receive handles the response to a fetch that was sent at the given time.
func (f *feed) receive(p *kmsg.FetchResponseTopicPartition, sent time.Time, held *slot) {
	offset, _ := f.wants(0)
	err := kerr.ErrorForCode(p.ErrorCode)
	switch outOfRange := errors.Is(err, kerr.OffsetOutOfRange); {
	case f.retired.Load():
	case err == nil && p.HighWatermark < 0: // a gateway has not heard from the leader yet
	case f.reversed && (err == nil || outOfRange || errors.Is(err, kerr.OffsetNotAvailable)):
		f.storeVerdict(held)
	case f.truncated != "" && (err == nil || outOfRange || errors.Is(err, kerr.OffsetNotAvailable)):
		f.halt(f.truncated, held)
	case outOfRange: // usually the log start has risen
		f.retry(obstaclef(sourceBehind, "the source's log does not contain offset %d", offset))
		f.retryAt = time.Now().Add(retryInterval)
	case errors.Is(err, kerr.CorruptMessage):
		f.retry(recordsError{obstaclef(batchInvalid, "the source cannot read its batch at offset %d: it is corrupt", offset)})
	case errors.Is(err, kerr.KafkaStorageError):
		f.retry(recordsError{sourceError(err)})
	case err != nil:
		f.retry(sourceError(err))
	case f.rereads():
		f.sourceEnd = p.HighWatermark
		f.follow(sent, held)
		f.compare(p.RecordBatches, offset, held)
		f.sourceStart = max(f.sourceStart, p.LogStartOffset)
	default:
		f.stage, f.sourceEnd = copying, p.HighWatermark
		f.copy(p.RecordBatches, offset, f.follow(sent, held), sent, held)
		f.sourceStart = max(f.sourceStart, p.LogStartOffset)
	}
}

// compare ends the verification, unless the source has sent no batch.
func (f *feed) compare(data []byte, offset int64, held *slot) {
	got, err := f.inspect(data, offset, 1)
	compacted, _ := f.compaction()
	switch {
	case err != nil:
		f.retry(recordsError{err})
	case len(got.batches) == 0:
	case sameBatch(f.last, got.batches, compacted):
		f.stage, f.servedAt = copying, time.Now()
	default:
		f.halt(fmt.Sprintf("the source was truncated and written again: its batch at offset %d is not the one that was copied", offset), held)
	}
}

// follow records that the source's log was as last reported at the given time, and follows its log start.
// That step has no records, so it passes on a full disk.
func (f *feed) follow(sent time.Time, held *slot) (position partition.SourcePosition) {
	// The comparison may wait long for its turn. Until then a lag is reported only if it is not zero.
	if f.stage == unverified || f.retired.Load() || f.stage == comparing && f.sourceEnd <= f.next {
		return position
	}
	stored := corrected(f.stored, sent.UnixMilli())
	position = f.observe(f.sourceStart, f.sourceEnd, f.leaderEpoch, sent.UnixMilli()).Merge(stored)
	if f.stage == comparing {
		return position
	}
	if stored != f.stored && f.router.copier.opts.Store.View().SwitchLevel() == nil {
		f.stored = stored
		f.store(partition.MirrorStep{Restamp: true, SourcePosition: position}, nil, held)
	}
	start := min(f.sourceStart, f.next) // a batch may span the source's log start
	if f.sourceStart == f.sourceEnd {
		start = f.sourceStart
	}
	compacted, retention := f.compaction()
	heartbeat := compacted && position.CaughtUp-f.stored.CaughtUp > max(retention/8, minHeartbeat).Milliseconds()
	if start > f.first && !f.mirror.StartWaits() {
		f.store(partition.MirrorStep{Start: start, SourcePosition: position}, nil, held)
	} else if heartbeat || position.Synced != f.stored.Synced {
		f.store(partition.MirrorStep{SourcePosition: position}, nil, held)
	}
	return position
}

// copy stores the batches of a fetch at offset.
func (f *feed) copy(data []byte, offset int64, position partition.SourcePosition, sent time.Time, held *slot) {
	got, err := f.inspect(data, offset, len(data))
	switch {
	case err != nil:
		f.retry(recordsError{err})
	case len(got.batches) == 0:
	case record.Batch(got.batches).BaseOffset() < f.next:
		f.halt(fmt.Sprintf("the source was truncated and written again: one of its batches spans offset %d, where this copy ends", f.next), held)
	case f.router.copier.opts.DiskFull():
		f.retry(recordsError{errDiskFull})
	default:
		step, ok := f.stepAt(offset, got.gap, position, sent, held)
		for rest := got.batches; ok && len(rest) > 0; {
			some, after, last := f.mirror.Cut(rest)
			f.store(step, some, held)
			f.next, f.last, rest = last.End, last, after
		}
	}
}

// stepAt returns the step for what was fetched at offset. gap is the first offset there that compaction
// has removed, or -1. If that may have been a tombstone or marker for a copied record, it halts instead.
func (f *feed) stepAt(offset, gap int64, position partition.SourcePosition, sent time.Time, held *slot) (step partition.MirrorStep, ok bool) {
	if step.SourcePosition, f.servedAt = position, time.Now(); offset > f.next || f.first == f.next { // nothing earlier stays
		step.Start, step.CaughtUp = offset, sent.UnixMilli()
		return step, true
	}
	// A gap after the first copy shows compaction, even if the setting has not arrived yet.
	compacted, retention := f.compaction()
	if behind := f.now().Sub(time.UnixMilli(position.CaughtUp)); gap >= 0 && (compacted || position.Synced) && behind > retention {
		f.halt(fmt.Sprintf(compactedReason+" offset %d away, and the mirror was %v behind, more than delete.retention.ms (%v): "+
			"a tombstone or a transaction marker may be missing", gap, behind.Round(time.Millisecond), retention), held)
		return step, false
	}
	return step, true
}

// store queues a step behind those in flight.
func (f *feed) store(step partition.MirrorStep, batches []byte, held *slot) {
	if step.Generation, step.From, step.After = f.generation, f.next, f.last.CRC; step.Start > f.next {
		f.last = partition.MirroredBatch{}
	}
	f.first, f.next, f.stored = max(f.first, step.Start), max(f.next, step.Start, step.GapEnd), f.stored.Merge(step.SourcePosition)
	f.inFlight.Add(1)
	held.users.Add(1)
	bytes := int64(len(batches))
	f.mirror.Store(f.epoch, step, batches, func(err error) {
		if err != nil {
			f.failure.CompareAndSwap(nil, &err)
		} else if bytes > 0 {
			f.router.copied.Add(bytes)
			f.advanced()
		}
		f.inFlight.Add(-1)
		held.release()
	})
}

// inspect validates up to limit batches of a fetch at offset.
func (f *feed) inspect(data []byte, offset int64, limit int) (fetched, error) {
	if len(data) == 0 {
		return fetched{}, nil
	}
	opts := &f.router.copier.opts
	largest := opts.Replicas.LargestBatch(opts.Store.View())
	return wholeBatches(data, offset, f.sourceEnd, limit, func(b record.Batch) error {
		err := f.mirror.Check(b, 0, largest)
		if errors.Is(err, partition.ErrRefillData) && len(b) > int(largest) {
			return obstacle{err, batchTooLarge}
		}
		return err
	})
}
