//go:build simulation

package operator

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
)

// A transactor commits, with each transaction, the offset after its first record. So its group's offset
// tells the next session how the last transaction has ended.
type transactor struct {
	*drill
	name      string // also of its group
	last      *transaction
	committed int64
	known     bool // committed is valid
}

func (d *drill) transactor(name string, versions *kversion.Versions) worker {
	t := &transactor{drill: d, name: name}
	return worker{run: t.work, forget: func() { t.known, t.last = false, nil }, options: func(*rand.Rand) []kgo.Opt {
		return []kgo.Opt{kgo.TransactionalID(name), kgo.TransactionTimeout(15 * time.Second), kgo.MaxVersions(versions)}
	}}
}

func (t *transactor) work(ctx context.Context, s session) error {
	err := t.resume(ctx, s)
	for err == nil {
		began := time.Now()
		if err = t.transact(ctx, s); time.Since(began) > stepTimeout {
			break // a new epoch fences the requests that have timed out; see KAFKA-17754
		}
		err = cmp.Or(err, pace.Sleep(ctx, upTo(s.rnd, 8*time.Second)))
	}
	return err
}

func (t *transactor) resume(ctx context.Context, s session) error {
	if _, _, err := s.ProducerID(ctx); err != nil {
		return err
	}
	offsets, err := kadm.NewClient(s.Client).FetchOffsets(kadm.RequireStable(ctx), t.name)
	if err = unlessNoGroup(cmp.Or(err, offsets.Error())); err != nil || !s.current() {
		return cmp.Or(err, context.Canceled)
	}
	offset := max(offsets[plainTopic][0].At, 0)
	if last := t.last; last != nil && !last.aborted && !last.committed {
		if last.committed, last.aborted = offset == last.offset, offset != last.offset; last.committed {
			t.committed = offset
		}
	}
	if t.known && offset != t.committed {
		return violates(offsetsStay, fmt.Errorf("group %s has offset %d at %s, but its last transaction has committed %d", t.name, offset, s.home.Name, t.committed))
	}
	t.committed, t.known = offset, true
	return nil
}

func (t *transactor) transact(ctx context.Context, s session) error {
	txn := &transaction{aborted: true} // unless it gets as far as its commit
	t.last = txn
	if err := s.BeginTransaction(); err != nil {
		return err
	}
	for _, tp := range []cluster.TopicPartition{{Topic: plainTopic}, t.pickPartition(s.rnd), t.pickPartition(s.rnd)} {
		w := &write{site: s.home, era: s.era, txn: txn}
		if err := cmp.Or(t.produce(ctx, s.Client, w, tp, s.rnd), pace.Sleep(ctx, moment(s.rnd))); err != nil {
			return err
		}
		txn.offset = cmp.Or(txn.offset, w.offset+1)
	}
	if err := cmp.Or(t.addOffset(ctx, s, txn.offset), pace.Sleep(ctx, moment(s.rnd))); err != nil {
		return err
	}
	txn.aborted = s.rnd.IntN(5) == 0
	err := s.EndTransaction(ctx, kgo.TransactionEndTry(!txn.aborted))
	t.logf("%s: %s ends with offset %d, abort: %t: %v", s.home.Name, t.name, txn.offset, txn.aborted, err)
	if txn.committed = err == nil && !txn.aborted; txn.committed {
		t.committed = txn.offset
		t.count("commits of " + t.name)
	}
	return err
}

func (t *transactor) addOffset(ctx context.Context, s session, offset int64) error {
	id, epoch, err := s.ProducerID(ctx)
	if err != nil {
		return err
	}
	added, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: t.name, ProducerID: id, ProducerEpoch: epoch, Group: t.name}).RequestWith(ctx, s)
	if err != nil {
		return err
	} else if added.ErrorCode != 0 {
		return kerr.ErrorForCode(added.ErrorCode)
	}
	resp, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: t.name, ProducerID: id, ProducerEpoch: epoch, Group: t.name, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: plainTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
	}).RequestWith(ctx, s)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}
