//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// States of a transaction, as DescribeTransactions names them.
const (
	txnOpen      = "Ongoing"
	txnCommitted = "CompleteCommit"
	txnAborted   = "CompleteAbort"
)

// ledgerPartitions puts two partitions with transactions into each shard.
const ledgerPartitions = 6

// soloLog has transactions and its own raft group.
var soloLog = place{"solo", 0}

// storedTransaction is a transaction with records and one group offset. A restored one has
// only a state and records.
type storedTransaction struct {
	id      string // the transactional id, and the group of its offset
	state   string
	records map[place]offsetRange
	client  *kgo.Client
}

type offsetRange struct{ from, to int64 }

// transactionOffset is what each transaction commits for plainLog.
var transactionOffset = storedOffset{42, "in a transaction"}

// endTransaction notes a transaction's outcome and its markers.
func (s storedState) endTransaction(txn *storedTransaction, state string) {
	txn.state = state
	for at := range txn.records {
		log := s.logs[at]
		log.end++
		s.logs[at] = log
	}
	if state == txnCommitted {
		s.offsets[groupPartition{txn.id, plainLog}] = transactionOffset
	}
}

// committedLogs returns what a read_committed consumer sees of the logs with transactions.
func (s storedState) committedLogs() map[place]storedLog {
	logs := map[place]storedLog{}
	for _, txn := range s.transactions {
		for at, offsets := range txn.records {
			log, ok := logs[at]
			if !ok {
				log = s.logs[at]
			}
			if txn.state == txnOpen {
				log.end = min(log.end, offsets.from)
			}
			log.records = slices.DeleteFunc(slices.Clone(log.records), func(r storedRecord) bool {
				return r.offset >= log.end || txn.state == txnAborted && offsets.from <= r.offset && r.offset < offsets.to
			})
			logs[at] = log
		}
	}
	return logs
}

func (u *upgrade) createTransactionTopics() {
	u.t.Helper()
	if u.releasedLevel >= featurelevel.Transactions {
		u.createStored(u.released, "ledger", ledgerPartitions)
		u.createStored(u.released, soloLog.topic, 1, u.ownRaftGroup()...)
	}
}

// transactionLogs lists the partitions that each transaction writes to.
func (u *upgrade) transactionLogs() (logs []place) {
	if u.releasedLevel < featurelevel.Transactions {
		return nil
	}
	for i := range int32(ledgerPartitions) {
		logs = append(logs, place{"ledger", i})
	}
	return append(logs, soloLog)
}

// writeTransactions commits one transaction, aborts one and leaves one open, if the
// release supports transactions.
func (u *upgrade) writeTransactions() {
	u.t.Helper()
	if u.releasedLevel >= featurelevel.Transactions {
		u.endTransaction(u.beginTransaction(), txnCommitted)
		u.endTransaction(u.beginTransaction(), txnAborted)
		u.beginTransaction()
	}
}

func (u *upgrade) beginTransaction() *storedTransaction {
	u.t.Helper()
	txn := &storedTransaction{id: fmt.Sprint("txn-", len(u.want.transactions)), state: txnOpen, records: map[place]offsetRange{}}
	txn.client = u.producer(kgo.TransactionalID(txn.id), kgo.TransactionTimeout(beyondTheTest), kgo.RequestRetries(1<<20), kgo.RetryTimeout(upgradeTimeout))
	u.t.Cleanup(txn.client.Close)
	u.eventually("begin "+txn.id, txn.client.BeginTransaction)
	for _, at := range u.transactionLogs() {
		from := u.want.logs[at].end
		u.produceWith(txn.client, at, u.batches(1, time.Hour)[0][:3])
		txn.records[at] = offsetRange{from, u.want.logs[at].end}
	}
	u.eventually("an offset in "+txn.id, func() (err error) {
		req, part := kmsg.NewPtrTxnOffsetCommitRequest(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
		if req.ProducerID, req.ProducerEpoch, err = txn.client.ProducerID(u.t.Context()); err != nil {
			return err
		}
		part.Partition, part.Offset, part.Metadata = plainLog.partition, transactionOffset.offset, &transactionOffset.metadata
		req.TransactionalID, req.Group = txn.id, txn.id
		req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: plainLog.topic, TopicID: u.want.topics[plainLog.topic].id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{part}}}
		resp, err := req.RequestWith(u.t.Context(), txn.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	u.want.transactions = append(u.want.transactions, txn)
	return txn
}

// endTransaction returns when all markers are written, so that later offsets are known.
func (u *upgrade) endTransaction(txn *storedTransaction, state string) {
	u.t.Helper()
	ctx, cancel := contextOf(u.t, upgradeTimeout)
	defer cancel()
	if err := txn.client.EndTransaction(ctx, state == txnCommitted); err != nil {
		u.t.Fatalf("end %s: %v", txn.id, err)
	}
	u.want.endTransaction(txn, state)
	u.checkTransactionStates("after the end of " + txn.id)
}

// commitOpenTransactions has the original producers commit, whichever version they began with.
func (u *upgrade) commitOpenTransactions() {
	u.t.Helper()
	for _, txn := range u.want.transactions {
		if txn.state == txnOpen {
			u.endTransaction(txn, txnCommitted)
		}
	}
}

// checkTransactions checks the coordinator, and what each replica shows as committed.
func (u *upgrade) checkTransactions(when string) {
	u.t.Helper()
	u.checkTransactionStates(when)
	for at, want := range u.want.committedLogs() {
		u.checkLog(when, at, readCommitted, want)
	}
}

func (u *upgrade) checkTransactionStates(when string) {
	u.t.Helper()
	u.admin(when+": transaction states", func(ctx context.Context, admin *kadm.Client) error {
		for _, txn := range u.want.transactions {
			if txn.id == "" {
				continue
			}
			described, err := admin.DescribeTransactions(ctx, txn.id)
			if got := described[txn.id]; got.State != txn.state {
				return errors.Join(fmt.Errorf("%s has the state %q, want %s", txn.id, got.State, txn.state), err, got.Err)
			}
		}
		return nil
	})
}
