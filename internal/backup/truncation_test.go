package backup

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// epochEnds is a leader that knows where its epochs end.
type epochEnds map[int32]int64

func (e epochEnds) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	end := e[req.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions[0].LeaderEpoch]
	return &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: end}}}}}, nil
}

func TestTwoHistoriesAreNotJoined(t *testing.T) {
	c := creator{findings: new(findings), opts: CreateOptions{ObjectBytes: MinObjectBytes}, src: &source{
		broker: func(int32) kmsg.Requestor { return epochEnds{1: 0, 2: 5, 3: 10} }, leaders: map[string]map[int32]int32{"t": {0: 1}},
	}}
	// joins reports whether batches of these epochs are reused, and why they are not copied.
	joins := func(epochs ...int32) (reused bool, copyErr error) {
		w, objects := partWriter{creator: &c, topic: Topic{Name: "t"}, part: Part{End: 99}}, []Object(nil)
		for _, epoch := range epochs {
			b := record.Batch(encoded(w.next, 5, 1))
			b.SetLeaderEpoch(epoch)
			objects, copyErr = append(objects, Object{Next: w.next + 5, Last: lastBatch(b)}), w.take(t.Context(), b)
		}
		reused, err := w.oneHistory(t.Context(), objects)
		noError(t, err)
		return reused, copyErr
	}
	expect.That(joins(2, 3)).Is(t, true, nil)
	expect.That(joins(1, 3)).Is(t, false, errTruncated)
	expect.That(joins(2, 1, 3)).Is(t, false, errTruncated)
}
