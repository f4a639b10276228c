package node

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
)

func TestThrottledRate(t *testing.T) {
	check := func(side, rate, replicas string, want int64) {
		t.Helper()
		brokers := config.Brokers{{Values: map[string]string{side + ".replication.throttled.rate": rate}}}
		topics := cluster.TopicMapOf(map[string]cluster.Topic{"a": {}, "b": {Config: map[string]string{"leader.replication.throttled.replicas": replicas}}})
		if got := throttledRate(brokers, topics, "leader"); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
	check("leader", "5000000", "0:1,0:2", 5000000)
	check("leader", "0", "*", minCatchUpRate)
	check("leader", "5000000", "", 0)
	check("leader", "9223372036854775807", "*", 0)
	check("follower", "5000000", "*", 0)
}

func TestLeaderThrottleLimitsSending(t *testing.T) {
	brokers := config.Brokers{{Values: map[string]string{"leader.replication.throttled.rate": "2000000", "follower.replication.throttled.rate": "3000000"}}}
	topics := cluster.TopicMapOf(map[string]cluster.Topic{"a": {Config: map[string]string{"leader.replication.throttled.replicas": "*", "follower.replication.throttled.replicas": "*"}}})
	var send, receive int64
	applyThrottles(brokers, topics, func(s, r int64) { send, receive = s, r })
	if send != 2000000 || receive != 3000000 {
		t.Errorf("it sends at %d, and receives at %d", send, receive)
	}
}
