package group

import "github.com/twmb/franz-go/pkg/kerr"

// redrive passes a request for one partition to its leader. The group may have members, and keeps its epoch,
// so they keep their locks. It fails if a mirror sets the group's offsets in that topic.
func (g *shareGroup) redrive(c *shareCall, partitions []SharePartition) {
	task := g.ledger.newTask(partitions, true, func() {
		p := partitions[0]
		var f *failure
		if p.Result.Mirrored && p.Result.State != nil && !g.ledger.own(p.TopicID) {
			f = fail(kerr.PolicyViolation, "A mirror sets the group's offsets in topic %s: redrive in the source cluster, or promote the topic first.", p.Topic)
		}
		c.finish(offsetsResponse(partitions, f))
	})
	g.m.fx.Tasks = append(g.m.fx.Tasks, task)
}
