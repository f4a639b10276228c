package source

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestFailedEndsAreUnknown(t *testing.T) {
	got := ListEnds(t.Context(), testkafka.Client(t, func(req kmsg.Request, resp kmsg.Response) {
		switch resp := resp.(type) {
		case *kmsg.MetadataResponse:
			resp.Topics = []kmsg.MetadataResponseTopic{testkafka.Topic("a", 1, 3)}
		case *kmsg.ListOffsetsResponse:
			partitions := []kmsg.ListOffsetsResponseTopicPartition{{}, {Partition: 1, Offset: 7}, {Partition: 2, ErrorCode: -1}, {Partition: -1}, {Partition: 4}}
			resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "a", Partitions: partitions}}
		}
	}), []Topic{{Name: "a", Partitions: 4}})
	for index, want := range map[int32]int64{-1: -1, 0: 0, 1: 7, 2: -1, 3: -1, 4: -1} {
		if end, known := got.Of("a", index); end != want || known != (want >= 0) {
			t.Errorf("partition %d ends at %d (%t), want %d", index, end, known, want)
		}
	}
}
