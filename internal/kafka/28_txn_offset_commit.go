package kafka

import (
	"context"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TxnOffsetCommit (key 28)
//
//	2    leader epochs
//	3    flexible; the member whose offsets they are (KIP-447)
//	4    TRANSACTION_ABORTABLE
//	5    adds the group to the transaction (KIP-890)
//	6    topic ids
//
// It is an OffsetCommit whose offsets count once the transaction commits.
var txnOffsetCommitAPI = declaration{
	handler:  asynchronous((*controlServer).txnOffsetCommit),
	versions: versions(0, 6),
	shape:    mustShape("s s 8 2 4@3+ s@3+ s@3+ [{ s@0-5 16@6+ [{ 4 8 4@2+ s }] }]"),
	area:     transactionsArea,
	rule:     rule{transaction: auth.Write, group: auth.Read, topic: auth.Read},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       keyIn(GroupKey, func(req *kmsg.TxnOffsetCommitRequest) string { return req.Group }),
		errorCode: decodedCode(txnOffsetCommitCode),
	},
	refusal:  refusedBy(refuseTxnOffsetCommit),
	confirm:  trustLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ s@0-5 16@6+ [{ 4 2 }] }]"),
	txn:           &txnVersions{fenced: never, abortable: 4, v2: 5},
}

func (s *controlServer) txnOffsetCommit(ctx context.Context, x *exchange, req *kmsg.TxnOffsetCommitRequest) {
	commit := asOffsetCommit(req)
	reply := func(resp *kmsg.OffsetCommitResponse) { x.reply(x.asTxnResponse(resp)) }
	if err := x.transactional(req.TransactionalID); err != nil {
		reply(commitResponse(commit, func(topicIDPartition) int16 { return codeOf(err) }))
		return
	}
	by := x.transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch)
	s.commitOffsets(x, commit, reply, func(known *kmsg.OffsetCommitRequest, done func(kmsg.Response, error)) {
		x.conn.wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, enlistPatience)
			defer cancel()
			s.opts.Transactions.CommitInTransaction(ctx, by, x.groupClient(), known, done)
		})
	})
}

func asOffsetCommit(req *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version = 8
	if req.Version >= 6 {
		commit.Version = 10
	}
	commit.Group = req.Group
	commit.Generation = req.Generation
	commit.MemberID = req.MemberID
	commit.InstanceID = req.InstanceID
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata})
		}
		commit.Topics = append(commit.Topics, topic)
	}
	return commit
}

func (x *exchange) asTxnResponse(committed *kmsg.OffsetCommitResponse) *kmsg.TxnOffsetCommitResponse {
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range committed.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: x.txnCode(p.ErrorCode)})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// txnOffsetCommitCode returns a code only if it says that the coordinator has moved.
func txnOffsetCommitCode(resp *kmsg.TxnOffsetCommitResponse) int16 {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if MovedCoordinator(p.ErrorCode) {
				return p.ErrorCode
			}
		}
	}
	return 0
}

func refuseTxnOffsetCommit(req *kmsg.TxnOffsetCommitRequest, code int16) *kmsg.TxnOffsetCommitResponse {
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range req.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
