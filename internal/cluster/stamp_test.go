package cluster

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestLastConfigChange(t *testing.T) {
	v := &View{Meta: &Meta{Epoch: 1}, Revision: 10, Topics: TopicMapOf(map[string]Topic{"a": {ID: "a", ModRevision: 4}})}
	last := v.LastConfigChange(nil, Stamp{})
	after := func(change func(*View)) Stamp {
		next := *v
		next.Revision++
		change(&next)
		v, last = &next, next.LastConfigChange(v, last)
		return last
	}
	put := func(name string, created int64, retention string) func(*View) {
		return func(v *View) {
			v.Topics.Set(name, Topic{ID: name, CreateRevision: created, ModRevision: v.Revision, Config: map[string]string{"retention.ms": retention}})
		}
	}
	expect.That(last).Is(t, Stamp{1, 4})
	expect.That(after(put("b", 11, "1"))).Is(t, Stamp{1, 4})
	expect.That(after(put("b", 11, "2"))).Is(t, Stamp{1, 12})
	expect.That(after(put("b", 11, "2"))).Is(t, Stamp{1, 12})
	expect.That(after(func(v *View) { v.Configs = map[int32]BrokerConfig{0: {ModRevision: v.Revision}} })).Is(t, Stamp{1, 14})
	expect.That(after(func(v *View) { v.Configs = nil })).Is(t, Stamp{1, 15})
	expect.That(after(func(v *View) { v.Loaded = v.Revision })).Is(t, Stamp{1, 13})
	expect.That(after(func(v *View) { v.Meta = &Meta{Epoch: 2}; v.Topics.Delete("b") })).Is(t, Stamp{2, 4})
	expect.That(Stamp{1, 13}.Before(last), last.Before(Stamp{1, 13}), last.Before(last), last.Before(v.Stamp())).Is(t, true, false, false, true)
}
