package offsets

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestLastKnownSettingsOfShareGroups(t *testing.T) {
	now, v := time.Now(), new(cluster.View)
	follower, groups := Follower{now: func() time.Time { return now }}, map[string]sourceGroup{}
	var incomplete error
	f := func(listCode, describeCode int16, wantFindings, wantDiffering string) {
		t.Helper()
		r := &round{view: v, groups: groups, started: map[string]bool{"queue": true, "elsewhere": true}, incomplete: incomplete}
		found, _ := follower.checkShareGroups(t.Context(), testkafka.Client(t, func(req kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *kmsg.ListConfigResourcesResponse:
				if resp.ErrorCode = listCode; listCode == 0 {
					resp.ConfigResources = []kmsg.ListConfigResourcesResponseConfigResource{{Name: "new"}, {Name: "elsewhere"}, {Name: "consumers"}}
				}
			case *kmsg.DescribeConfigsResponse:
				for _, asked := range req.(*kmsg.DescribeConfigsRequest).Resources {
					configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: config.ShareDeliveryLimit, Value: new("3")}}
					if asked.ResourceName == "new" {
						configs[0].Source = kmsg.ConfigSourceGroupConfig
					}
					resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{ResourceName: asked.ResourceName, ErrorCode: describeCode, Configs: configs})
				}
			}
		}), r)
		if differing := strings.ReplaceAll(codes(follower.CompareSettings(v, config.Brokers{})), report.GroupSettingsDiffer+" ", ""); codes(found) != wantFindings || differing != wantDiffering {
			t.Errorf("findings %v, and %q differ", found, differing)
		}
	}
	groups["queue"] = sourceGroup{share: true}
	f(0, 0, "share-groups-need-level", "")
	f(0, 0, "", "new")
	v.Level.Level, groups["queue"] = featurelevel.ShareGroups, sourceGroup{share: true}
	for _, refusal := range []*kerr.Error{kerr.ClusterAuthorizationFailed, kerr.UnsupportedVersion} {
		f(refusal.Code, 0, "", "queue")
		f(0, 0, "", "queue")
		now = now.Add(refusalPause)
		f(0, 0, "", "new, queue")
	}
	f(0, kerr.GroupAuthorizationFailed.Code, "group-settings-unreadable queue", "new, queue")
	f(kerr.UnknownServerError.Code, 0, "", "new, queue")
	groups, incomplete = nil, errors.New("down")
	f(0, 0, "", "new, queue")
}

func TestShareGroupsWithoutOffsetsAreSkipped(t *testing.T) {
	f := func(start int64, want bool) {
		t.Helper()
		r := &round{name: "m", view: &cluster.View{Topics: cluster.TopicMapOf(newRig(t).topics)}, groups: map[string]sourceGroup{}}
		r.readShareGroups(t.Context(), testkafka.Client(t, func(_ kmsg.Request, resp kmsg.Response) {
			if resp, ok := resp.(*kmsg.DescribeShareGroupOffsetsResponse); ok {
				topics := []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: "in", Partitions: []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{{StartOffset: start}}}}
				resp.Groups = []kmsg.DescribeShareGroupOffsetsResponseGroup{{GroupID: "g", Topics: topics}}
			}
		}), kadm.ListedGroups{"g": {Group: "g", ProtocolType: "share", State: "Stable"}})
		if _, added := r.groups["g"]; added != want || r.incomplete != nil {
			t.Errorf("the round has %+v, and the error %v", r.groups, r.incomplete)
		}
	}
	f(0, true)
	f(-1, false)
}
