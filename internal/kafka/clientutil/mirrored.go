package clientutil

import (
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagMirrored is an empty tagged field of a mirrored partition, in the response to a request with tagTiers.
// Unlike MirroredMessage, it needs no Read permission.
const tagMirrored = 10001

// MarkMirrored says in a response that the partition is mirrored.
func MarkMirrored(p *kmsg.ListOffsetsResponseTopicPartition) { p.UnknownTags.Set(tagMirrored, nil) }

func markedMirrored(p kmsg.ListOffsetsResponseTopicPartition) bool {
	return hasTag(&p.UnknownTags, tagMirrored)
}

// MirroredMessage is the message that DescribeProducers has, without an error code, for a mirrored
// partition. Its text is part of the protocol.
const MirroredMessage = "mirrored"

// Mirrored reports whether a partition is mirrored, so that its open transactions are another cluster's.
func Mirrored(p kadm.DescribedProducersPartition) bool {
	return p.Err == nil && p.ErrMessage == MirroredMessage
}
