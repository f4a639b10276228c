package config

import (
	"maps"
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

func TestParseOverrides(t *testing.T) {
	got, err := ParseOverrides(" 10.0.0.7:100 , db.example.com : 0,fe80::1:3,")
	want := map[string]int{"10.0.0.7": 100, "db.example.com": 0, "fe80::1": 3}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range []string{"10.0.0.7", "7", ":7", "a:", "a:-1", "a:2147483648", "10.0.0.0/8:7", "[::1]:7", "a=7", "::1", "10.0.3.999:5"} {
		if _, err := ParseOverrides(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestNoConnectionsOnlyWithOverrides(t *testing.T) {
	for overrides, valid := range map[string]bool{"": false, ",": false, "10.0.0.7:9": true} {
		set := map[string]string{MaxPerIP: "0", MaxPerIPOverrides: overrides}
		brokers := Brokers{{Source: DynamicDefaultBroker, Values: set, Level: featurelevel.HostLimits}}
		if err := brokers.CheckBroker(); (err == nil) != valid {
			t.Errorf("with %q: %v", overrides, err)
		}
	}
}

func FuzzParseOverrides(f *testing.F) {
	f.Add("10.0.0.7:100,::1:2")
	f.Fuzz(func(t *testing.T, value string) {
		limits, _ := ParseOverrides(value)
		for host, limit := range limits {
			if host == "" || limit < 0 {
				t.Errorf("%q has the limit %d", host, limit)
			}
		}
	})
}
