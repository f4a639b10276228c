package clientutil

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagMirrorHold is a tagged field of a DescribeConfigs request, and of each topic in its response that a
// mirror copies or is about to create.
const tagMirrorHold = 10005

// MirrorHold says what a mirror decides about a topic. It is zero if none does.
type MirrorHold struct {
	Mirror   string   `json:"mirror"`
	Settings []string `json:"settings,omitempty"` // those that cannot be altered
}

// AskForMirror makes the response have each topic's MirrorHold.
func AskForMirror(req *kmsg.DescribeConfigsRequest) { req.UnknownTags.Set(tagMirrorHold, nil) }

// AsksForMirror reports whether AskForMirror has marked a request.
func AsksForMirror(req *kmsg.DescribeConfigsRequest) bool {
	return hasTag(&req.UnknownTags, tagMirrorHold)
}

// AddTo responds to AskForMirror.
func (h MirrorHold) AddTo(topic *kmsg.DescribeConfigsResponseResource) {
	if h.Mirror != "" {
		encoded, _ := json.Marshal(h) // strings always encode
		topic.UnknownTags.Set(tagMirrorHold, encoded)
	}
}

// MirrorHoldOf returns the value of AddTo, which earlier versions do not send.
func MirrorHoldOf(topic *kmsg.DescribeConfigsResponseResource) (h MirrorHold) {
	if encoded, found := tagValue(&topic.UnknownTags, tagMirrorHold); found && json.Unmarshal(encoded, &h) != nil {
		return MirrorHold{}
	}
	return h
}
