package source

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestSplitSettings(t *testing.T) {
	own := kmsg.ConfigSourceDynamicTopicConfig
	got := fmt.Sprint(splitSettings([]kmsg.DescribeConfigsResponseResourceConfig{
		{Name: "retention.ms", Value: new("5")},
		{Name: "flush.ms", Value: new("5")},
		{Name: "cleanup.policy", Value: new("other")},
		{Name: "min.insync.replicas", Value: new("2"), Source: own},
		{Name: "vendor.secret", Source: own},
		{Name: "message.timestamp.difference.max.ms", Value: new("7"), Source: own},
		{Name: "message.timestamp.after.max.ms", Value: new("3")},
	}))
	if want := "map[message.timestamp.after.max.ms:3 message.timestamp.before.max.ms:7 retention.ms:5] map[cleanup.policy:other min.insync.replicas:2]"; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
}

func TestOlderTimestampSetting(t *testing.T) {
	const before, unlimited = "message.timestamp.before.max.ms", "9223372036854775807"
	for difference, want := range map[string]string{"7": "7", "invalid": unlimited} {
		copied, _ := splitSettings([]kmsg.DescribeConfigsResponseResourceConfig{{Name: before, Value: new(unlimited)}, {Name: "message.timestamp.difference.max.ms", Value: &difference}})
		if copied[before] != want {
			t.Errorf("%s gives %v", difference, copied)
		}
	}
}

func TestIdentify(t *testing.T) {
	f := func(fetchVersion int16, id *string, want string) {
		t.Helper()
		got, err := Identify(t.Context(), testkafka.Client(t, func(_ kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *kmsg.ApiVersionsResponse:
				resp.ApiKeys[kmsg.Fetch].MaxVersion = fetchVersion
			case *kmsg.MetadataResponse:
				resp.ClusterID = id
			}
		}))
		if !strings.Contains(fmt.Sprint(got, err), want) || errors.Is(err, ErrTooOld) != (fetchVersion < 13) {
			t.Errorf("got %q, %v", got, err)
		}
	}
	f(13, new("id"), "id<nil>")
	f(12, new("id"), "Kafka 3.1")
	f(13, new(""), "no cluster id")
	f(13, nil, "no cluster id")
}

func TestSettingsCountOnlyForAnUnchangedTopic(t *testing.T) {
	type listing = kmsg.MetadataResponse
	same := func(*listing) {}
	f := func(edit func(*listing), code int16, afterSettings func(*listing), want error) {
		t.Helper()
		got, err := Describe(t.Context(), testkafka.Client(t, func(req kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *listing:
				resp.Topics = []kmsg.MetadataResponseTopic{testkafka.Topic("a2", 2, 3), testkafka.Topic("a1", 1, 1), testkafka.Topic("b", 3, 1), {Topic: new("a3"), IsInternal: true}, {}}
				edit(resp)
			case *kmsg.DescribeConfigsResponse:
				edit = afterSettings
				for _, r := range append(req.(*kmsg.DescribeConfigsRequest).Resources, kmsg.DescribeConfigsRequestResource{ResourceName: "b"}) {
					configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: "retention.ms", Value: new("5")}}
					resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{ResourceName: r.ResourceName, ErrorCode: code, Configs: configs})
				}
			}
		}), cluster.Mirror{Topics: []string{"a*"}})
		if err != nil || got.ID != "source" || len(got.Topics) != 2 {
			t.Fatalf("got %+v, %v", got, err)
		}
		if a := got.Topics[1]; a.Partitions != 3 || !errors.Is(a.Err, want) || want == nil && a.Config["retention.ms"] != "5" {
			t.Errorf("got %+v, want %v", a, want)
		}
	}
	f(same, 0, same, nil)
	f(same, 0, func(l *listing) { l.Topics[0].TopicID[1]++ }, ErrChanging)
	f(same, 0, func(l *listing) { l.Topics = nil }, ErrChanging)
	f(same, 0, func(l *listing) { l.ClusterID = new("other") }, ErrChanging)
	f(same, kerr.UnknownTopicOrPartition.Code, same, ErrChanging)
	f(same, kerr.TopicAuthorizationFailed.Code, same, kerr.TopicAuthorizationFailed)
	f(same, kerr.InvalidRequest.Code, same, kerr.InvalidRequest)
	f(func(l *listing) { l.Topics[0].TopicID[0] = 0 }, kerr.InvalidRequest.Code, same, ErrTooOld)
	f(func(l *listing) { l.Topics[0].TopicID[0], l.Topics[0].ErrorCode = 0, kerr.InvalidTopicException.Code }, 0, same, kerr.InvalidTopicException)
}
