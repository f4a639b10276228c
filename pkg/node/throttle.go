package node

import (
	"math"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
)

// applyThrottles lets Kafka's replication throttles replace --rebalance-rate.
func applyThrottles(brokers config.Brokers, topics cluster.TopicMap, setRates func(send, receive int64)) {
	setRates(throttledRate(brokers, topics, "leader"), throttledRate(brokers, topics, "follower"))
}

// throttledRate returns the bytes per second for the side "leader" or "follower", or 0 if it is not
// throttled. As in Kafka, a rate has no effect unless a topic lists throttled replicas.
func throttledRate(brokers config.Brokers, topics cluster.TopicMap, side string) int64 {
	entry, _ := brokers.Broker(side + ".replication.throttled.rate")
	rate, list := config.Number(entry.Value), side+".replication.throttled.replicas"
	if entry.Null || rate == math.MaxInt64 {
		return 0
	}
	for _, t := range topics.All() {
		if strings.TrimSpace(t.Config[list]) != "" {
			return max(rate, minCatchUpRate) // slower transfers would time out
		}
	}
	return 0
}
