package differential

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func setOf(words string) map[string]bool {
	set := make(map[string]bool)
	for _, w := range strings.Fields(words) {
		set[w] = true
	}
	return set
}

var (
	// ignored fields are for people, or depend on the machine.
	ignored = setOf("Version UnknownTags ThrottleMillis ErrorMessage AcknowledgeErrorMessage Documentation Host Port ClientHost ClusterID Dir Size")
	// besideError are the fields that a client still reads when their struct has an error.
	besideError = setOf("ErrorCode AcknowledgeErrorCode ErrorRecords Topic TopicID Partition Group GroupID Key MemberID InstanceID TransactionalID ResourceName User Feature")
	// always are the fields whose default is a value like any other.
	always = setOf("Partition ProducerID CoordinatorEpoch")
	// opaque fields have numbers of which only the presence matters.
	opaque = setOf("LeaderEpoch CoordinatorEpoch FinalizedFeaturesEpoch LastFetchTimestamp LastCaughtUpTimestamp TotalBytes UsableBytes")
	times  = setOf("Timestamp LastTimestamp StartTimestamp LogAppendTime")
	// ordered lists are matched with the request by position.
	ordered = setOf("CreateACLsResponseResult DeleteACLsResponseResult DescribeConfigsResponseResourceConfigConfigSynonym ShareFetchResponseTopicPartitionAcquiredRecord")
)

// render writes what a client acts on in a struct of a response. It leaves out fields that have
// their default, and those in hide.
func (s *session) render(v reflect.Value, hide map[string]bool) string {
	blank := reflect.New(v.Type()).Elem()
	setDefaults(blank)
	code := v.FieldByName("ErrorCode")
	failed := code.IsValid() && code.Int() != 0
	var parts []string
	for i := range v.NumField() {
		name, field := v.Type().Field(i).Name, v.Field(i)
		if ignored[name] || hide[name] || failed && !besideError[name] || !always[name] && reflect.DeepEqual(field.Interface(), blank.Field(i).Interface()) {
			continue
		}
		switch text := s.renderValue(name, field, hide); {
		case text == "" || text == "[]":
		case name == "ErrorCode" || name == "Topic" || name == "TopicID" || name == "Topics" || name == "Partitions":
			parts = append(parts, text)
		case name == "Partition":
			parts = append(parts, "p"+text)
		default:
			parts = append(parts, name+"="+text)
		}
	}
	return strings.Join(parts, " ")
}

func (s *session) renderValue(name string, v reflect.Value, hide map[string]bool) string {
	switch value := v.Interface().(type) {
	case [16]byte:
		return "#" + cmp.Or(s.topicNames[value], "id")
	case []byte:
		if name == "RecordBatches" || name == "Records" {
			return s.renderBatches(value)
		}
		return string(value)
	case kmsg.ShareFetchResponseTopicPartitionAcquiredRecord:
		return fmt.Sprintf("%d-%dx%d", value.FirstOffset, value.LastOffset, value.DeliveryCount)
	case kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition:
		value.LeaderEpoch = 0 // Kafka's first epoch cannot be told from none
		v = reflect.ValueOf(value)
	case string:
		if value != "" && (name == "MemberID" || name == "LeaderID") {
			return s.alias("m", value)
		}
		return cmp.Or(value, `""`)
	}
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
		return "null"
	case v.Kind() == reflect.Pointer:
		return s.renderValue(name, v.Elem(), hide)
	case v.Kind() == reflect.Struct:
		return "{" + s.render(v, hide) + "}"
	case v.Kind() == reflect.Slice:
		return s.renderList(name, v, hide)
	case v.CanInt():
		return s.renderNumber(name, v.Int())
	}
	return fmt.Sprint(v.Interface())
}

// renderList leaves out the items that belong to other scenarios.
func (s *session) renderList(name string, v reflect.Value, hide map[string]bool) string {
	var items []string
	for i := range v.Len() {
		if g, ok := v.Index(i).Interface().(kmsg.ListGroupsResponseGroup); ok && g.Group == "" {
			continue // it has no prefix, and every scenario would see it
		}
		if item := s.renderValue(name, v.Index(i), hide); !strings.Contains(strings.ReplaceAll(item, s.prefix, ""), prefixEnd) {
			items = append(items, item)
		}
	}
	if !ordered[v.Type().Elem().Name()] {
		slices.Sort(items)
	}
	return "[" + strings.Join(items, " ") + "]"
}

func (s *session) renderNumber(name string, n int64) string {
	switch {
	case strings.HasSuffix(name, "ErrorCode"):
		if e := kerr.TypedErrorForCode(int16(n)); e != nil && int64(e.Code) == n {
			return e.Message
		}
	case n < 0:
	case name == "ProducerID":
		return s.alias("p", fmt.Sprint(n))
	case name == "MemberEpoch", name == "Epoch", name == "GroupEpoch", name == "AssignmentEpoch":
		return s.alias("e", fmt.Sprint(n))
	case name == "SessionID":
		return s.alias("s", fmt.Sprint(n))
	case times[name] && n >= s.start && n < s.start+1000:
		return fmt.Sprint("$start+", n-s.start)
	case times[name], opaque[name]:
		return "some"
	}
	return fmt.Sprint(n)
}

// renderBatches writes each whole batch as its offsets and attributes. Clients drop a partial one.
func (s *session) renderBatches(data []byte) string {
	var all []string
	for b := (kmsg.RecordBatch{}); len(data) > 0 && b.ReadFrom(data) == nil; data = data[12+b.Length:] {
		text := fmt.Sprintf("%d-%d", b.FirstOffset, b.FirstOffset+int64(b.LastOffsetDelta))
		codec := b.Attributes & 7
		text += []string{"", ":gzip", ":snappy", ":lz4", ":zstd"}[codec]
		var first kmsg.Record
		if plain, err := kgo.DefaultDecompressor().Decompress(b.Records, kgo.CompressionCodecType(codec)); err != nil || first.ReadFrom(plain) != nil {
			text += ":unreadable"
		}
		if b.Attributes&0x08 != 0 {
			text += ":append-time"
		}
		if b.ProducerID >= 0 {
			text += fmt.Sprintf(":%s/%d/%d", s.renderNumber("ProducerID", b.ProducerID), b.ProducerEpoch, b.FirstSequence)
		}
		if b.Attributes&0x20 != 0 {
			text += []string{":abort", ":commit"}[first.Key[3]]
		} else if b.Attributes&transactionalFlag != 0 {
			text += ":txn"
		}
		all = append(all, text)
	}
	return "[" + strings.Join(all, " ") + "]"
}
