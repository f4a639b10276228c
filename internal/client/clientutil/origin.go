package clientutil

import "github.com/twmb/franz-go/pkg/kmsg"

// tagOrigin is a tagged field of a partition in ListOffsets, like tagTiers. It is empty in a request. The
// response has a partition.Origin as JSON, or is empty while the partition is mirrored.
const tagOrigin = 10002

// AskOrigin makes a request ask what a partition has copied before its promotion.
func AskOrigin(p *kmsg.ListOffsetsRequestTopicPartition) { p.UnknownTags.Set(tagOrigin, nil) }

// WantsOrigin reports whether AskOrigin was called.
func WantsOrigin(p *kmsg.ListOffsetsRequestTopicPartition) bool {
	return hasTag(&p.UnknownTags, tagOrigin)
}

// SetOrigin responds to AskOrigin.
func SetOrigin(p *kmsg.ListOffsetsResponseTopicPartition, encoded []byte) {
	p.UnknownTags.Set(tagOrigin, encoded)
}

// OriginOf returns the value of SetOrigin. It is empty if the broker does not know the field.
func OriginOf(p *kmsg.ListOffsetsResponseTopicPartition) []byte {
	encoded, _ := tagValue(&p.UnknownTags, tagOrigin)
	return encoded
}
