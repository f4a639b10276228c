package config

import (
	"math"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestUnits(t *testing.T) {
	f := func(name, typed, plain, shown string) {
		t.Helper()
		if got, err := Plain(name, typed); err != nil || got != plain || WithUnit(name, got) != shown {
			t.Errorf("%s=%s: got %q, %v, shown as %q", name, typed, got, err, WithUnit(name, got))
		}
	}
	f("retention.ms", "7d", "604800000", "7d")
	f("retention.ms", "1500", "1500", "1.5s")
	f("retention.ms", "forever", "-1", "forever")
	f("retention.bytes", "-1", "-1", "unlimited")
	f("segment.bytes", "1 GiB", "1073741824", "1GiB")
	f("log.retention.hours", "2d", "48", "2d")
	f("max.message.bytes", "1048588", "1048588", "")
	f("flush.ms", "9223372036854775807", "9223372036854775807", "")
	f("leader.replication.throttled.rate", "10MiB/s", "10485760", "10MiB")
	f("log.cleaner.dedupe.buffer.size", "128MiB", "134217728", "128MiB")
	f("leader.replication.throttled.rate", "fast", "fast", "")
	f("group.max.size", "1k", "1k", "")
	f("cleanup.policy", "7d", "7d", "")
	for _, bad := range [][3]string{{"retention.ms", "1GiB", "7d"}, {"segment.bytes", "7d", "1GiB"}, {"log.roll.hours", "90m", "multiple of 1h"}, {"retention.ms", "-1ms", "negative"}} {
		if _, err := Plain(bad[0], bad[1]); err == nil || !strings.Contains(err.Error(), bad[2]) {
			t.Errorf("%v: got %v", bad, err)
		}
	}
}

func TestEverySizeTakesAUnit(t *testing.T) {
	size, seen := regexp.MustCompile(`(?i)bytes|memory|buffer`), 0
	check := func(names []string, find func(string) (*Def, bool)) {
		for _, name := range names {
			if def, _ := find(name); (def.Type == Int || def.Type == Long) && size.MatchString(name+def.Doc) && !strings.HasSuffix(name, ".ms") {
				seen++
				if got, err := Plain(name, "1KiB"); got != "1024" {
					t.Errorf("%s=1KiB: got %q, %v", name, got, err)
				}
			}
		}
	}
	check(TopicNames(), Topic)
	check(BrokerNames(), Broker)
	check(GroupNames(), Group)
	if seen < 20 {
		t.Errorf("found only %d sizes", seen)
	}
}

func TestStepsDoNotOverflow(t *testing.T) {
	f := func(d time.Duration, want int64) {
		t.Helper()
		if got := Steps(d, time.Minute); got != want {
			t.Errorf("%v is %d minutes, want %d", d, got, want)
		}
	}
	f(0, 1)
	f(time.Minute, 1)
	f(time.Minute+1, 2)
	f(math.MaxInt64, 153722868)
	f(-1, math.MaxInt32)
}
