package controller

import "testing"

func TestReassignmentLowersFactor(t *testing.T) {
	for name, c := range map[string]struct {
		option string
		least  int
		want   int16
	}{
		"reassigned":     {"resize", 0, 3},
		"forced":         {"force", 0, 4},
		"internal topic": {"resize", 4, 4},
	} {
		m := newShardModel(t, 4)
		m.say("topic a id=a partitions=2 rf=4")
		m.say("least a=%d", c.least)
		m.settle()
		for p, want := range []int16{4, c.want} {
			m.say(`ask m%[1]d {"kind":"move","topic":"a","partition":%[1]d,"replicas":[1,2,3],%q:true}`, p, c.option)
			m.settle()
			if got := m.Topics.Get("a").ReplicationFactor; got != want {
				t.Errorf("%s: the factor is %d after %d moves, want %d", name, got, p+1, want)
			}
		}
	}
}
