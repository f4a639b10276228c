package proxy_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// Every node, and a gateway, gives the details that Kafka's tools and clients look for.
func TestDetailsFromEveryBroker(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, nil)
	addr, _ := gateway(t, c, nil)
	ctx, writer := t.Context(), through(t, addr)
	topic, err := kadm.NewClient(writer).CreateTopic(ctx, 1, 3, nil, "t")
	if err != nil {
		t.Fatal(err)
	}
	if err := writer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, addr := range append(c.Brokers(), addr) {
		broker := through(t, addr).SeedBrokers()[0]
		ask := func(req kmsg.Request) kmsg.Response {
			resp, err := broker.RetriableRequest(ctx, req)
			if err != nil {
				t.Fatal(err)
			}
			return resp
		}
		fetch := func(replica, epoch int32) (kmsg.FetchResponseTopicPartition, []kmsg.FetchResponseBroker) {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			req.ReplicaState.ID, p.CurrentLeaderEpoch, p.PartitionMaxBytes = replica, epoch, 1000
			req.Topics = []kmsg.FetchRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp := ask(req).(*kmsg.FetchResponse)
			return resp.Topics[0].Partitions[0], resp.Brokers
		}
		testwait.True(t, addr+" to serve a debugging consumer", func() bool {
			p, _ := fetch(-2, -1)
			return p.HighWatermark == 1 && len(p.RecordBatches) > 0
		})
		testwait.True(t, addr+" to name the leader to a fenced consumer", func() bool {
			m := ask(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).(*kmsg.MetadataResponse)
			want := m.Topics[0].Partitions[0]
			p, named := fetch(-1, 0)
			return p.ErrorCode == kerr.FencedLeaderEpoch.Code && p.CurrentLeader.LeaderID == want.Leader && p.CurrentLeader.LeaderEpoch == want.LeaderEpoch &&
				len(named) == 1 && named[0].NodeID == want.Leader && slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool {
				return b.NodeID == want.Leader && b.Host == named[0].Host && b.Port == named[0].Port
			})
		})
		testwait.True(t, addr+" to give the size of a volume", func() bool {
			dirs := ask(kmsg.NewPtrDescribeLogDirsRequest()).(*kmsg.DescribeLogDirsResponse).Dirs
			return len(dirs) > 0 && dirs[0].UsableBytes > 0 && dirs[0].TotalBytes >= dirs[0].UsableBytes
		})
		testwait.True(t, addr+" to have a metadata.version", func() bool {
			versions := ask(&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}).(*kmsg.ApiVersionsResponse)
			return slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == "metadata.version" })
		})
	}
}
