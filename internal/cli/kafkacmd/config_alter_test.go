package kafkacmd

import "testing"

func TestASettingHasOneValue(t *testing.T) {
	for _, parse := range []func([]string) (map[string]*string, error){ParseTopicConfig, parseAssignments} {
		if values, err := parse([]string{"retention.ms=30d", "retention.ms=7"}); err == nil {
			t.Errorf("retention.ms is %s", *values["retention.ms"])
		}
	}
}
