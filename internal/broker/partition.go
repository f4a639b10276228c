package broker

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// localPartition is a replica as the Kafka server sees it. The server compares such values.
type localPartition struct {
	p         *partition.Partition
	disk      interface{ Full() bool }
	redirects *redirects
	id        peers.PartitionID
	// follows says whether the replica follows its leader closely; nil: it does not.
	follows *followers
}

var _ kafka.Partition = localPartition{}

// Append implements kafka.Partition.
func (l localPartition) Append(batch []byte, acks int16, done func(kafka.AppendResult)) {
	if l.disk.Full() {
		done(kafka.AppendResult{BaseOffset: -1, LogStart: -1, AppendTime: -1, Err: nodehealth.ErrDiskFull})
		return
	}
	refused := func(r partition.AppendResult) func(bool) {
		return func(here bool) {
			if here && errors.Is(r.Err, partition.ErrNotTaken) {
				l.take(batch, acks, done)
				return
			}
			done(appended(r))
		}
	}
	if l.redirects.join(l.id, refused(partition.AppendResult{BaseOffset: -1, LogStart: -1, AppendTime: -1, Err: partition.ErrNotTaken})) {
		return
	}
	l.append(batch, acks, func(r partition.AppendResult) {
		if errors.Is(r.Err, partition.ErrNotLeader) {
			l.redirects.answer(l.id, refused(r))
			return
		}
		done(appended(r))
	})
}

// take is Append for a batch that has waited in redirects, and whose turn it is.
func (l localPartition) take(batch []byte, acks int16, done func(kafka.AppendResult)) {
	l.append(batch, acks, func(r partition.AppendResult) { done(appended(r)) })
}

func (l localPartition) append(batch []byte, acks int16, done func(partition.AppendResult)) {
	if acks == kafka.AcksAll {
		l.p.AppendAll(batch, done)
	} else {
		l.p.Append(batch, done)
	}
}

func appended(r partition.AppendResult) kafka.AppendResult {
	return kafka.AppendResult{BaseOffset: r.BaseOffset, LogStart: r.LogStart, AppendTime: r.AppendTime, Logged: r.Logged,
		Err: kafkaError(r.Err), Records: recordErrors(r.Err)}
}

// Read implements kafka.Partition.
func (l localPartition) Read(offset int64, maxBytes int, minOne bool) (kafka.Data, kafka.Offsets, error) {
	data, o, err := l.p.Read(offset, maxBytes, minOne)
	if err != nil {
		return nil, kafkaOffsets(o), kafkaError(err)
	}
	l.p.CountRead(data.Len())
	return &data, kafkaOffsets(o), nil
}

// Offsets implements kafka.Partition.
func (l localPartition) Offsets() (kafka.Offsets, bool) {
	o, leading := l.p.Offsets()
	return kafkaOffsets(o), leading
}

// Unsettled implements kafka.Partition.
func (l localPartition) Unsettled(epoch int32) bool {
	if _, serves := l.p.Offsets(); serves || l.p.Closed() {
		return false
	}
	here, elsewhere := l.redirects.known(l.id)
	if elsewhere && epoch > 0 && l.follows != nil {
		elsewhere = l.follows.term(l.id) >= uint64(epoch)
	}
	return here || !elsewhere
}

// ReadFollower implements kafka.Partition.
func (l localPartition) ReadFollower(offset int64, maxBytes int, minOne bool) (kafka.Data, kafka.Offsets, error) {
	if l.follows == nil || !l.follows.closely(l.id) {
		o, _ := l.p.Offsets()
		return nil, kafkaOffsets(o), kerr.NotLeaderForPartition
	}
	data, o, err := l.p.ReadFollower(offset, maxBytes, minOne)
	if err != nil {
		return nil, kafkaOffsets(o), kafkaError(err)
	}
	l.p.CountRead(data.Len())
	return &data, kafkaOffsets(o), nil
}

// Watch implements kafka.Partition.
func (l localPartition) Watch(w kafka.Watcher, seen kafka.Offsets, leading bool) {
	l.p.Watch(w, partition.Offsets{Start: seen.Start, HighWatermark: seen.HighWatermark, Epoch: seen.Epoch}, leading)
}

// Unwatch implements kafka.Partition.
func (l localPartition) Unwatch(w kafka.Watcher) { l.p.Unwatch(w) }

// OffsetForTimestamp implements kafka.Partition.
func (l localPartition) OffsetForTimestamp(ts int64) (offset, timestamp int64, epoch int32, ok bool, err error) {
	offset, timestamp, epoch, ok, err = l.p.OffsetForTimestamp(ts)
	return offset, timestamp, epoch, ok, kafkaError(err)
}

// MaxTimestamp implements kafka.Partition.
func (l localPartition) MaxTimestamp() (offset, timestamp int64, epoch int32, ok bool, err error) {
	offset, timestamp, epoch, ok, err = l.p.MaxTimestamp()
	return offset, timestamp, epoch, ok, kafkaError(err)
}

// EpochAt implements kafka.Partition.
func (l localPartition) EpochAt(offset int64) int32 { return l.p.EpochAt(offset) }

// Confirm implements kafka.Partition.
func (l localPartition) Confirm() error {
	o, leading := l.p.Offsets()
	if !leading || l.p.VerifyTerm(uint64(o.Epoch)) != nil {
		return kerr.NotLeaderForPartition
	}
	return nil
}

// EpochEnd implements kafka.Partition.
func (l localPartition) EpochEnd(epoch int32) (int32, int64, error) {
	e, end, err := l.p.EpochEnd(epoch)
	return e, end, kafkaError(err)
}

// recordErrors are the records that a batch was refused for.
func recordErrors(err error) (all []kafka.RecordError) {
	var e *partition.RecordsError
	if errors.As(err, &e) {
		for _, r := range e.Records {
			all = append(all, kafka.RecordError{Index: r.Index, Message: r.Message})
		}
	}
	return all
}

func kafkaOffsets(o partition.Offsets) kafka.Offsets {
	return kafka.Offsets{Start: o.Start, HighWatermark: o.HighWatermark, LastStable: o.HighWatermark, Epoch: o.Epoch}
}

// kafkaError gives an error of the partition its Kafka code, and keeps its text.
func kafkaError(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, partition.ErrUnknownProducer) {
		return kafka.ErrUnknownProducer
	}
	var damage *seglog.DamageError
	if errors.As(err, &damage) { // other replicas have it: the client looks for another leader
		return kafka.Errorf(kerr.KafkaStorageError, "%s", err.Error())
	}
	for _, e := range []struct {
		is   error
		code *kerr.Error
	}{
		{partition.ErrNotLeader, kerr.NotLeaderForPartition},
		{partition.ErrOutOfRange, kerr.OffsetOutOfRange},
		{partition.ErrNotAvailable, kerr.OffsetNotAvailable},
		{partition.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber},
		{partition.ErrTooFewInSync, kerr.NotEnoughReplicas},
		{partition.ErrTooFewCopies, kerr.NotEnoughReplicasAfterAppend},
		{partition.ErrProducerEpoch, kerr.InvalidProducerEpoch},
		{partition.ErrTooLarge, kerr.MessageTooLarge},
		{partition.ErrInvalidRecord, kerr.InvalidRecord},
		{partition.ErrPolicy, kerr.PolicyViolation},
		{partition.ErrBusy, kerr.RequestTimedOut},
		{partition.ErrRefilling, kerr.NotEnoughReplicas}, // clients try again, here
		{partition.ErrStorage, kerr.KafkaStorageError},
		{partition.ErrClosed, kerr.NotLeaderForPartition},
		{seglog.ErrInconsistent, kerr.InvalidRecord},
		{seglog.ErrCorrupt, kerr.CorruptMessage},
		{seglog.ErrUnsupportedMagic, kerr.UnsupportedForMessageFormat},
		{seglog.ErrUnknownCodec, kerr.UnsupportedCompressionType},
		{seglog.ErrInvalidTimestamp, kerr.InvalidTimestamp},
		{seglog.ErrTooLarge, kerr.MessageTooLarge},
	} {
		if errors.Is(err, e.is) {
			return kafka.Errorf(e.code, "%s", err.Error())
		}
	}
	return kafka.Errorf(kerr.UnknownServerError, "%s", err.Error())
}
