package offsets

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/testkafka"
)

func TestClassify(t *testing.T) {
	f := func(m cluster.Mirror, state report.State, added kmsg.MetadataResponseTopic, want string) {
		t.Helper()
		rig := newRig(t)
		rig.source.Topics[1] = added
		r := &round{
			name: "m", view: &cluster.View{Topics: cluster.TopicMapOf(rig.topics), Mirrors: map[string]cluster.Mirror{"m": m}},
			local: map[partition]report.Partition{in: {State: state}}, groups: map[string]sourceGroup{"g": {offsets: map[partition]position{in: {}}}, "idle": {}},
		}
		err := r.classify(&rig.source)
		if got := fmt.Sprint(len(r.running), len(r.halted), len(r.groups), cmp.Or(err, r.incomplete)); !strings.Contains(got, want) || err == nil && (!r.started["g"] || r.started["idle"]) {
			t.Errorf("running, halted, groups and error are %s, want %s; started are %v", got, want, r.started)
		}
	}
	all, added, internal := cluster.Mirror{ClusterID: "source"}, testkafka.Topic("new", 1, 1), testkafka.Topic(coordinator.OffsetsTopic, 1, 1)
	added.Partitions[0].Leader = -1
	f(all, report.Copying, added, "2 0 1 <nil>")
	f(all, report.Halted, added, "1 1 1 <nil>")
	f(all, report.Promoted, added, "1 0 0 <nil>")
	f(cluster.Mirror{Topics: []string{"in"}}, report.Copying, added, "1 0 1 <nil>")
	f(cluster.Mirror{Promote: new(cluster.Promotion)}, report.Copying, added, "1 0 1 <nil>")
	f(cluster.Mirror{Promoted: true}, report.Copying, added, "1 0 1 <nil>")
	f(cluster.Mirror{ClusterID: "other"}, report.Copying, added, "cluster id")
	f(all, report.Copying, internal, "1 0 1 <nil>")
	added.IsInternal, internal.Partitions[0].Leader = true, -1
	f(all, report.Copying, added, "1 0 1 <nil>")
	f(all, report.Copying, internal, "no leader")
}

func TestUnreadableOffsetsMakeARoundIncomplete(t *testing.T) {
	f := func(groupCode int16, topic string, offset int64, code int16, offsets int, incomplete bool) {
		t.Helper()
		for _, protocol := range []string{"consumer", "share"} {
			r := &round{name: "m", view: &cluster.View{Topics: cluster.TopicMapOf(newRig(t).topics)}}
			r.readGroups(t.Context(), testkafka.Client(t, func(_ kmsg.Request, resp kmsg.Response) {
				switch resp := resp.(type) {
				case *kmsg.ApiVersionsResponse:
					resp.ApiKeys[kmsg.OffsetFetch].MaxVersion = 9 // with topic names
				case *kmsg.ListGroupsResponse:
					resp.Groups = []kmsg.ListGroupsResponseGroup{{Group: "g", ProtocolType: protocol, GroupState: "Dead"}}
				case *kmsg.OffsetFetchResponse:
					topics := []kmsg.OffsetFetchResponseGroupTopic{{Topic: topic, Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: offset, ErrorCode: code}}}}
					if resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "g", ErrorCode: groupCode, Topics: topics}}; protocol == "share" {
						resp.Groups[0].ErrorCode = kerr.GroupIDNotFound.Code
					}
				case *kmsg.DescribeShareGroupOffsetsResponse:
					topics := []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: topic, Partitions: []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{{StartOffset: offset, ErrorCode: code}}}}
					resp.Groups = []kmsg.DescribeShareGroupOffsetsResponseGroup{{GroupID: "g", ErrorCode: groupCode, Topics: topics}}
				}
			}))
			if g := r.groups["g"]; len(g.offsets) != offsets || g.hasMembers || (r.incomplete != nil) != incomplete {
				t.Errorf("%s: %+v, %v", protocol, g, r.incomplete)
			}
		}
	}
	failed := kerr.UnknownServerError.Code
	f(0, "in", 0, 0, 1, false)
	f(0, "in", -1, 0, 0, false)
	f(0, "in", 0, failed, 0, true)
	f(0, "other", 0, failed, 0, false)
	f(failed, "in", -1, 0, 0, true)
	f(kerr.GroupIDNotFound.Code, "in", -1, 0, 0, false)
}

func TestReadEnds(t *testing.T) {
	const fails = 99
	f := func(written, stable, final, ongoing int64, want ends) {
		t.Helper()
		all, listed := map[partition]ends{in: upTo(unknown)}, [][]int64{readUncommitted: {written, final}, readCommitted: {stable}}
		code := map[int64]int16{fails: kerr.UnknownServerError.Code}
		readEnds(t.Context(), testkafka.Client(t, func(req kmsg.Request, resp kmsg.Response) {
			switch resp := resp.(type) {
			case *kmsg.MetadataResponse:
				resp.Topics = []kmsg.MetadataResponseTopic{testkafka.Topic(in.topic, 1, 1)}
			case *kmsg.ListOffsetsResponse:
				rest := &listed[req.(*kmsg.ListOffsetsRequest).IsolationLevel]
				testkafka.ListOffsets(req, resp, func(string, kmsg.ListOffsetsRequestTopicPartition) (int64, int16) {
					return (*rest)[0], code[(*rest)[0]]
				})
				*rest = (*rest)[1:]
			case *kmsg.ListTransactionsResponse:
				resp.TransactionStates = []kmsg.ListTransactionsResponseTransactionState{{ProducerID: ongoing}}
			case *kmsg.DescribeProducersResponse:
				open := []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{{ProducerID: 1, CurrentTxnStartOffset: 5}}
				resp.Topics = []kmsg.DescribeProducersResponseTopic{{Topic: in.topic, Partitions: []kmsg.DescribeProducersResponseTopicPartition{{ErrorCode: code[ongoing], ActiveProducers: open}}}}
			}
		}), all, new(round).reachable)
		if all[in] != want {
			t.Errorf("got %v, want %v", all[in], want)
		}
	}
	f(0, 0, 0, 0, upTo(0))
	f(8, 8, 9, 0, ends{8, 8, 9})
	f(8, 3, 9, 0, ends{8, 5, 9})
	f(8, 3, 9, 1, ends{8, 8, 9})
	f(8, 3, 9, fails, ends{8, 3, 9})
	f(8, fails, 9, 1, ends{8, 0, 9})
	f(fails, 8, 9, 0, upTo(unknown))
	f(-1, 8, 9, 0, upTo(unknown))
}

func TestSilentBrokerMattersOnlyIfItMayCoordinate(t *testing.T) {
	f := func(node int32, coordinators map[int32]leadership, incomplete bool) {
		t.Helper()
		r := &round{silent: map[int32]error{node: kerr.NetworkException}, coordinators: coordinators, leaders: map[partition]int32{in: node}}
		if r.checkSilent(); (r.incomplete != nil) != incomplete || r.reachable(in) || !r.reachable(out) {
			t.Errorf("got %+v", r)
		}
	}
	f(3, map[int32]leadership{0: {node: 1}}, false)
	f(3, map[int32]leadership{0: {node: 1}, 1: {node: 3}}, true)
	f(3, nil, true)
	f(-1, map[int32]leadership{0: {node: 1}}, true)
}
