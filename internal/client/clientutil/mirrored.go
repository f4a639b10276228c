package clientutil

import (
	"cmp"
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sealedPhrase is in the result of WhyReadOnly for a sealed partition. Its text is part of the protocol.
const sealedPhrase = "is sealed for a switch"

const whyTimeout = 5 * time.Second

// WhyReadOnly asks a partition's leader which mirror makes it refuse writes. It returns "" if none does.
// The client drops the messages of Produce's errors.
func WhyReadOnly(ctx context.Context, client kmsg.Requestor, topic string, partition int32) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, whyTimeout)
	defer cancel()
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{askStorage(partition)}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return "", cmp.Or(err, errNoAnswer)
	}
	p := &resp.Topics[0].Partitions[0]
	if why, found := tagged.ReadOnly.Get(p); found {
		return cmp.Or(why, "the topic is mirrored from another cluster; see raftsman mirror status"), nil
	}
	return "", Code(p.ErrorCode, nil)
}

func markedMirrored(p kmsg.ListOffsetsResponseTopicPartition) bool {
	return tagged.ReadOnly.In(&p)
}

// MirroredMessage is the message that DescribeProducers has, without an error code, for a mirrored
// partition. Its text is part of the protocol.
const MirroredMessage = "mirrored"

// Mirrored reports whether a partition is mirrored, so that its open transactions are another cluster's.
func Mirrored(p kadm.DescribedProducersPartition) bool {
	return p.Err == nil && p.ErrMessage == MirroredMessage
}
