package losses

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// kafkaServer ignores tags, and counts the changes that it makes.
type kafkaServer struct{ changes int }

func (s *kafkaServer) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if counting, ok := req.(countingRequest); ok {
		req = counting.Request
	}
	if !req.(*kmsg.IncrementalAlterConfigsRequest).ValidateOnly {
		s.changes++
	}
	return &kmsg.IncrementalAlterConfigsResponse{Resources: make([]kmsg.IncrementalAlterConfigsResponseResource, 1)}, nil
}

func TestServerWithoutVerdicts(t *testing.T) {
	f := func(name string, value *string, accept, wantRefusal bool) {
		t.Helper()
		var server kafkaServer
		change := Change{Of: clientutil.TopicResource("t"), Values: map[string]*string{name: value}, AcceptLoss: accept}
		_, err := change.Send(t.Context(), &server)
		expect.That(errors.As(err, new(Refusal)), server.changes == 0).Is(t, wantRefusal, wantRefusal)
	}
	f("retention.ms", new("90"), false, true)
	f("retention.ms", nil, false, true)
	f("log.retention.hours", new("1"), false, true)
	f("cleanup.policy", new("compact"), false, true)
	f("retention.ms", new("90"), true, false)
	f("retention.ms", new("-1"), false, false)
	f("log.cleaner.max.compaction.lag.ms", new("1"), false, true)
	f("remote.storage.enable", new("true"), false, false)
	f("max.message.bytes", new("1000"), false, false)
}

func TestRefusalFitsIntoAResponse(t *testing.T) {
	var v Verdict
	for i := range 100_000 {
		v.Losses = append(v.Losses, Loss{
			Kind: Records, Of: Topic, Name: fmt.Sprintf("%0249d", i), Setting: "retention.ms", From: fmt.Sprint(i % 20), Deletes: true, Count: Count{Records: 2},
		})
	}
	text := v.Check(false).Error()
	expect.That(len(text) < math.MaxInt16, strings.Contains(text, "5000 topics ("), strings.Contains(text, "up to 10000 of")).Is(t, true, true, true)
}

func FuzzVerdict(f *testing.F) {
	f.Add([]byte(`{"losses":[{"kind":"records","of":"topic","name":"t","deletes":true,"records":4}]}`))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		var result kmsg.IncrementalAlterConfigsResponseResource
		tagged.Verdict.Set(&result, encoded)
		first, _ := VerdictOf(&result)
		first.AddTo(&result)
		second, found := VerdictOf(&result)
		expect.That(found, reflect.DeepEqual(first.Warnings(), second.Warnings()), first.Check(false) != nil).Is(t, true, true, second.Deletes())
	})
}
