package group

import (
	"testing"
	"time"
)

// FuzzLoadConsumer loads any record after those of a KIP-848 group. The group must be consistent,
// go on working, and write only what can be loaded.
func FuzzLoadConsumer(f *testing.F) {
	seed := newRig(f, ConsumerConfig{})
	seed.send(enter("x", matching("a|b"), instance("i"), assignedBy("range")))
	seed.send(classicJoin("", ""))
	seed.send(beat("x", 1))
	log := compacted(seed.log, len(seed.log), true)
	for _, r := range log {
		f.Add(r.Key, r.Value)
		f.Add(r.Key, []byte(nil))
	}
	f.Add(recordKey(keyTopics, "g"), []byte{0, 0, 1, 0})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r := newRig(t, ConsumerConfig{})
		if New(r.cfg).Load(Record{key, value}, epoch) != nil {
			return
		}
		r.log = append(log[:len(log):len(log)], Record{key, value})
		for _, event := range []func(){
			r.reload,
			func() { r.send(enter("y")) },
			func() { r.send(beat("x", 1, owning(""))) },
			func() { r.send(classicJoin("c1", "")) },
			r.reload,
			func() { r.pass(time.Minute) },
			func() { r.pass(time.Hour) },
		} {
			event()
			for _, g := range r.m.groups {
				if err := consistent(r.m, g); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// FuzzEmbeddedProtocol has a classic member with any subscription and assignment migrate.
func FuzzEmbeddedProtocol(f *testing.F) {
	f.Add(classicJoin("", "a0 b1").Protocols[0].Metadata, classicSync("", 0, "a1 a7").GroupAssignment[0].MemberAssignment, "a|b")
	f.Fuzz(func(t *testing.T, subscription, assignment []byte, regex string) {
		r, join, sync := newRig(t, ConsumerConfig{}), classicJoin("", ""), classicSync("c1", 1, "")
		join.Protocols[0].Metadata, sync.GroupAssignment[0].MemberAssignment = subscription, assignment
		r.send(join)
		r.send(sync)
		r.send(enter("x", matching(regex)))
		r.send(join)
		r.reload()
		if err := consistent(r.m, r.m.groups["g"]); err != nil {
			t.Fatal(err)
		}
	})
}
