package config

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestThrottlesHaveNoDefault(t *testing.T) {
	for _, name := range []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"} {
		e, known := Brokers{}.Broker(name)
		expect.That(known, e.Null, len(e.Synonyms)).Is(t, true, true, 0)
	}
}
