package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestAlterGroup(t *testing.T) {
	brokers := Brokers{{Source: DynamicDefaultBroker, Values: map[string]string{"group.consumer.min.session.timeout.ms": "10000"}}}
	f := func(name, value, want string) {
		t.Helper()
		set, err := brokers.AlterGroup(nil, Change{Ops: []Op{{Set, name, value}}})
		got := fmt.Sprint(brokers.GroupTiming(set))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s=%s: %s, want %s", name, value, got, want)
		}
	}
	f(GroupSessionTimeout, "10000", "10000 5000")
	f(GroupHeartbeatInterval, "15000", "45000 15000")
	f(GroupSessionTimeout, "9999", "must be in the range 10000 to 60000")
	f(GroupHeartbeatInterval, "15001", "group.consumer.max.heartbeat.interval.ms")
	f(GroupSessionTimeout, "soon", "Not a number")
	f("streams.num.standby.replicas", "1", "Unknown group config name")

	set := map[string]string{GroupSessionTimeout: "10000"}
	if _, err := brokers.AlterGroup(set, Change{Ops: []Op{{Set, GroupHeartbeatInterval, "10000"}}}); err == nil {
		t.Error("heartbeats may be as rare as the session is long")
	}
	if session, _ := Brokers(nil).GroupTiming(set); session != 45_000 {
		t.Errorf("a session of %d ms is outside the bounds", session)
	}
	if own, other := brokers.Group(set, GroupSessionTimeout), brokers.Group(set, GroupHeartbeatInterval); own.Source != DynamicGroup || other.Source != Default {
		t.Errorf("%+v, %+v", own, other)
	}
	if err := brokers.With(DynamicDefaultBroker, map[string]string{"group.consumer.session.timeout.ms": "10000"}).CheckBroker(); err == nil {
		t.Error("the default may be outside its bounds")
	}
}
