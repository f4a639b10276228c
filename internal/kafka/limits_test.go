package kafka

import (
	"testing"

	"github.com/raftsman/raftsman/internal/model/config"
)

func TestDescribedLimitsAreEnforcedOnes(t *testing.T) {
	var l Limits
	l.setDefaults()
	for name, want := range map[string]int64{
		"connections.max.idle.ms":                   l.IdleTimeout.Milliseconds(),
		"fetch.max.bytes":                           int64(l.MaxFetchBytes),
		"max.connections":                           int64(l.MaxConnections),
		"max.incremental.fetch.session.cache.slots": int64(l.MaxFetchSessions),
		"queued.max.request.bytes":                  l.MaxRequestMemory,
		"socket.request.max.bytes":                  int64(l.MaxRequestBytes),
	} {
		handWritten := config.Brokers{{Source: config.DynamicBroker, Values: map[string]string{name: "1"}}}
		if e, _ := handWritten.Broker(name); config.Number(e.Value) != want {
			t.Errorf("%s is described as %q, want %d", name, e.Value, want)
		}
	}
}
