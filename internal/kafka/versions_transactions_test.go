package kafka

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// fencing is a coordinator with the id "tx", which has fenced every producer. internal/testkit/testcluster
// tests transactions themselves.
type fencing struct{ backend.Transactions }

func withTransactions(o *Options) {
	o.Transactions, o.Level = fencing{}, func() int { return featurelevel.Transactions }
}

var ongoing = txn.State{Producer: txn.Producer{ID: 7, Epoch: 2}, Phase: txn.Ongoing, Timeout: time.Second, Partitions: []txn.Partition{{Topic: "t"}, {Topic: "t", Index: 2}}}

func (fencing) AddToTransaction(context.Context, backend.Transactor, []txn.Partition) error {
	return kerr.ProducerFenced
}
func (fencing) AddGroupToTransaction(context.Context, backend.Transactor, string) error {
	return kerr.ProducerFenced
}
func (fencing) DescribeTransaction(context.Context, string) (txn.State, error) { return ongoing, nil }
func (fencing) AbortInPartition(context.Context, txn.Producer, int32, txn.Partition) error {
	return nil
}

func (fencing) EndTransaction(_ context.Context, by backend.Transactor, _ bool) (txn.Producer, error) {
	if by.V2 {
		return ongoing.Producer, nil
	}
	return txn.Nobody, kerr.ProducerFenced
}

func (fencing) CommitInTransaction(_ context.Context, _ backend.Transactor, _ backend.GroupClient, _ *kmsg.OffsetCommitRequest, done func(kmsg.Response, error)) {
	done(nil, kerr.TransactionAbortable)
}

func (fencing) ListTransactions(_ context.Context, match func(txn.State) bool) (found []txn.Summary, _ tagged.Coverage, _ error) {
	for id, s := range map[string]txn.State{"tx": ongoing, "txt": ongoing, "idle": {Phase: txn.Empty}} {
		if match(s) {
			found = append(found, txn.Summary{ID: id, ProducerID: s.Producer.ID, Phase: s.Phase})
		}
	}
	return found, tagged.Coverage{}, nil
}

// since is a code from a version on, and another before it.
func since(v, first int16, code, before *kerr.Error) *kerr.Error {
	if v >= first {
		return code
	}
	return before
}

func init() { maps.Copy(versionCases, transactionCases) }

var transactionCases = map[int16]versionCase{
	24: {
		func(*rig, int16) kmsg.Request {
			req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: "tx", Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
			req.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{
				{TransactionalID: "tx", Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0, 1}}}},
			}
			return req
		},
		func(t *testing.T, _ *rig, v int16, resp kmsg.Response) {
			if v >= 4 {
				wantCode(t, "fenced", resp.(*kmsg.AddPartitionsToTxnResponse).Transactions[0].Topics[0].Partitions[1].ErrorCode, kerr.ProducerFenced)
				return
			}
			got := resp.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[1].ErrorCode
			wantCode(t, "fenced", got, since(v, 2, kerr.ProducerFenced, kerr.InvalidProducerEpoch))
		},
	},
	25: {
		func(*rig, int16) kmsg.Request { return &kmsg.AddOffsetsToTxnRequest{TransactionalID: "tx", Group: "g"} },
		func(t *testing.T, _ *rig, v int16, resp kmsg.Response) {
			wantCode(t, "fenced", resp.(*kmsg.AddOffsetsToTxnResponse).ErrorCode, since(v, 2, kerr.ProducerFenced, kerr.InvalidProducerEpoch))
		},
	},
	26: {
		func(*rig, int16) kmsg.Request { return &kmsg.EndTxnRequest{TransactionalID: "tx"} },
		func(t *testing.T, _ *rig, v int16, resp kmsg.Response) {
			r := resp.(*kmsg.EndTxnResponse)
			wantCode(t, "end", r.ErrorCode, since(v, 5, nil, since(v, 2, kerr.ProducerFenced, kerr.InvalidProducerEpoch)))
			if v >= 5 && (r.ProducerID != 7 || r.ProducerEpoch != 2) {
				t.Errorf("%+v", r)
			}
		},
	},
	27: {
		func(*rig, int16) kmsg.Request {
			topics := []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0, 9}}}
			return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{Topics: topics}, {Topics: topics, Committed: true}}}
		},
		func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			markers := resp.(*kmsg.WriteTxnMarkersResponse).Markers
			wantCode(t, "abort", markers[0].Topics[0].Partitions[0].ErrorCode, nil)
			wantCode(t, "no such partition", markers[0].Topics[0].Partitions[1].ErrorCode, kerr.UnknownTopicOrPartition)
			wantCode(t, "commit", markers[1].Topics[0].Partitions[0].ErrorCode, kerr.InvalidRequest)
		},
	},
	28: {
		func(r *rig, _ int16) kmsg.Request {
			return &kmsg.TxnOffsetCommitRequest{TransactionalID: "tx", Group: "g", Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: "t", TopicID: topicID(r, "t"), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}, {Partition: 9}},
			}}}
		},
		func(t *testing.T, _ *rig, v int16, resp kmsg.Response) {
			partitions := resp.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions
			wantCode(t, "abortable", partitions[0].ErrorCode, since(v, 4, kerr.TransactionAbortable, kerr.InvalidTxnState))
			wantCode(t, "no such partition", partitions[1].ErrorCode, kerr.UnknownTopicOrPartition)
		},
	},
	65: {
		func(*rig, int16) kmsg.Request {
			return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"tx", "tx"}}
		},
		func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			all := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates
			if len(all) != 1 || all[0].State != "Ongoing" || all[0].TimeoutMillis != 1000 || len(all[0].Topics) != 1 || len(all[0].Topics[0].Partitions) != 2 {
				t.Errorf("%+v", all)
			}
		},
	},
	66: {
		func(*rig, int16) kmsg.Request {
			return &kmsg.ListTransactionsRequest{StateFilters: []string{"Ongoing", "ongoing"}, DurationFilterMillis: 1000, TransactionalIDPattern: new("t|t.")}
		},
		func(t *testing.T, _ *rig, v int16, resp kmsg.Response) {
			r, want := resp.(*kmsg.ListTransactionsResponse), 2
			if v >= 2 {
				want = 1
			}
			if len(r.TransactionStates) != want || r.TransactionStates[0].TransactionalID != "tx" || len(r.UnknownStateFilters) != 1 {
				t.Errorf("%+v", r)
			}
		},
	},
}
