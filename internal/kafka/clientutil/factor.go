package clientutil

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagFactor is a tagged field of a DescribeConfigs request, and of each topic in its response. Metadata does
// not give a topic's replication factor, because a partition has more replicas while it moves.
const tagFactor = 10004

// AskForFactor makes the response have each topic's replication factor.
func AskForFactor(req *kmsg.DescribeConfigsRequest) { req.UnknownTags.Set(tagFactor, nil) }

// AsksForFactor reports whether AskForFactor has marked a request.
func AsksForFactor(req *kmsg.DescribeConfigsRequest) bool {
	_, found := tagValue(&req.UnknownTags, tagFactor)
	return found
}

// SetFactor responds to AskForFactor.
func SetFactor(topic *kmsg.DescribeConfigsResponseResource, factor int16) {
	topic.UnknownTags.Set(tagFactor, binary.BigEndian.AppendUint16(nil, uint16(factor)))
}

// FactorOf returns the value of SetFactor, which earlier versions do not send.
func FactorOf(topic *kmsg.DescribeConfigsResponseResource) (int, bool) {
	if value, _ := tagValue(&topic.UnknownTags, tagFactor); len(value) == 2 {
		return int(binary.BigEndian.Uint16(value)), true
	}
	return 0, false
}
