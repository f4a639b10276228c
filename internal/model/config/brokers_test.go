package config

import (
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestThrottlesHaveNoDefault(t *testing.T) {
	for _, name := range []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"} {
		e, known := Brokers{}.Broker(name)
		expect.That(known, e.Null, len(e.Synonyms)).Is(t, true, true, 0)
	}
}

func TestSettingsOfALaterLevel(t *testing.T) {
	const level = featurelevel.BrokerSettings
	for _, name := range []string{AutoLeaderRebalance, ProducerExpiration} {
		set, unset := Change{Ops: []Op{{Set, name, "0"}}}, Change{Ops: []Op{{Delete, name, ""}}}
		expect.That(set.CheckLevel(level-1) != nil, set.CheckLevel(level), unset.CheckLevel(level-1)).Is(t, true, nil, nil)
		_, invalidValue := Brokers{}.AlterBroker(nil, set)
		_, besideIt := Brokers{}.AlterBroker(map[string]string{name: "0"}, Change{Ops: []Op{{Set, "num.partitions", "2"}}})
		expect.That(invalidValue != nil, besideIt).Is(t, true, nil)
	}
}
