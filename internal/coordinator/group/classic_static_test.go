package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestStaticMemberRestartsWithOtherTopics(t *testing.T) {
	restart := func(topics ...string) *kmsg.JoinGroupRequest {
		req := classicJoin("", "")
		req.InstanceID = new("i")
		req.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{Topics: topics}).AppendTo(nil)
		return req
	}
	r := newRig(t, ConsumerConfig{})
	r.send(restart("a", "b"))
	g := r.m.groups["g"].asClassic()
	r.want(classicSync(g.static["i"].id, 1, "a0"), "[a0]")
	if r.send(restart("b", "a")); g.generation != 1 || g.state != stable {
		t.Errorf("with the same topics the group is %v in generation %d", g.state, g.generation)
	}
	if r.send(restart("b")); g.generation != 2 {
		t.Errorf("with other topics the group is %v in generation %d", g.state, g.generation)
	}
}
