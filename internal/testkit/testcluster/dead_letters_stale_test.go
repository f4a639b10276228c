package testcluster

import (
	"cmp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestDeadLettersOfANodeWithoutEtcd(t *testing.T) {
	t.Parallel()
	var relay *Relay
	s := startTiered(t, 3, func(cfg *node.Config) {
		if cfg.NodeID == 3 {
			relay = cmp.Or(relay, relayTo(t, cfg.Etcd.Endpoints[0]))
			cfg.Etcd.Endpoints = []string{"http://" + relay.Addr()}
		}
	})
	createOn := func(id int32, topic string, configs ...kmsg.CreateTopicsRequestTopicConfig) {
		req := creationOf(topic, -1)
		one := &req.Topics[0]
		one.ReplicationFactor, one.ReplicaAssignment, one.Configs = -1, []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{id}}}, configs
		resp, err := req.RequestWith(t.Context(), s.client.Broker(1))
		mustSucceed(t, err)
		wantErrors(t, "creating "+topic, resp)
		s.written[topic] = []int{0}
	}
	s.putKey("config/rebalance", `{"paused":true}`)
	kept, plain := letterQueue{s, "kept"}, letterQueue{s, "plain"}
	for _, name := range []string{kept.name, plain.name} {
		createOn(3, name)
		s.write(name, 3)
		testwait.For(t, "the group", func() error {
			return clientutil.SetShareOffsets(t.Context(), s.client, name, kadm.Offsets{name: {0: {}}})
		})
	}
	s.Stop(3)
	relay.Close()
	kept.configure(map[string]string{config.DeadLetterTopic: "dlq.kept", config.DeadLetterCopy: "true"})
	createOn(1, "dlq.kept", kmsg.CreateTopicsRequestTopicConfig{Name: config.DeadLetterOptIn, Value: new("true")})
	s.Restart(3)
	kept.fail(kgo.AckReject)
	kept.expect(1, rejectedLetter, 0)

	s.Etcd.Stop()
	plain.fail(kgo.AckReject)
	testwait.True(t, "a group without a dead-letter topic to move on", func() bool {
		return clientutil.ShareOffsets(t.Context(), s.admin, []string{"plain"})["plain"].At["plain"][0].At == 3
	})
}
