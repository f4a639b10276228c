package check

import (
	"slices"
)

// tenure is the time in which a member takes a partition for its own. A member that was removed
// from its group learns that late, so a tenure counts only up to the begin of its member's last
// acknowledged commit. Times are numbers of events.
type tenure struct {
	op     *pending
	proven int64 // 0: not at all
	over   bool
}

func (c *Checker) beginOwn(op *pending) {
	c.tenures[op.Group] = append(c.tenures[op.Group], &tenure{op: op})
}

// endOwn forgets the tenures that no open one can overlap.
func (c *Checker) endOwn(op *pending) {
	oldest := c.report.Events
	for _, t := range c.tenures[op.Group] {
		if t.over = t.over || t.op == op; !t.over {
			oldest = min(oldest, t.op.event)
		}
	}
	c.tenures[op.Group] = slices.DeleteFunc(c.tenures[op.Group], func(t *tenure) bool { return t.over && t.proven < oldest })
}

// proveTenures takes an acknowledged commit.
func (c *Checker) proveTenures(commit *pending, now int64) {
	all := c.tenures[commit.Group]
	for _, t := range all {
		if t.over || t.op.Client != commit.Client || t.op.event > commit.event {
			continue
		}
		for _, other := range all {
			same := other != t && other.op.Topic == t.op.Topic && other.op.Partition == t.op.Partition
			if same && !t.overlaps(other, t.proven) && t.overlaps(other, commit.event) {
				v := violation("two-owners", t.op, now, -1, "%s owned the partition at the same time (operation %d), and the group took commits of both", other.op.Client, other.op.ID)
				v.Ops = append(v.Ops, other.op.ID, commit.ID)
				c.note(v)
			}
		}
		t.proven = max(t.proven, commit.event)
	}
}

// overlaps reports whether the tenure, if it is proven up to an event, overlaps another one.
func (t *tenure) overlaps(other *tenure, proven int64) bool {
	return t.op.event < other.proven && other.op.event < proven
}
