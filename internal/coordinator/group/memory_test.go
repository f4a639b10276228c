package group

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

func newBudget(size int64) *budget.Budget {
	return budget.New("groups", "--flag", size, slog.New(slog.DiscardHandler), nil)
}

// checkMemory compares the running counts with what the machine holds. The random tests call it
// after every event.
func checkMemory(m *Machine) error {
	var all int64
	for name, g := range m.groups {
		members, exact := membershipSize(g)
		members += int64(pendingBytes * len(g.pendingIDs))
		total := groupSize(name) + members
		for topic, offsets := range g.offsets {
			total += topicSize(topic)
			for _, o := range offsets {
				total += o.size(name)
			}
		}
		exact = exact && (g.writes == 0 || longName(name) == 0)
		if exact && (g.memory.members != members || g.memory.total != total) {
			return fmt.Errorf("group %.20s is counted as %+v, and has %d bytes, %d of them for members", name, g.memory, total, members)
		}
		all += g.memory.total
	}
	if b := m.memory.budget; all != m.memory.bytes || b != nil && b.Used() != all {
		return fmt.Errorf("the groups have %d bytes, and the machine or its budget counts otherwise: %d", all, m.memory.bytes)
	}
	return nil
}

// membershipSize returns what a membership takes, and whether its running count must be that by now.
func membershipSize(core *group) (size int64, exact bool) {
	switch g := core.membership.(type) {
	case *consumerGroup:
		return g.protocolTypeSize() + g.size(), !g.estimated
	case *shareGroup:
		return g.protocolTypeSize() + g.size(), !g.ledger.unsaved
	}
	g := core.asClassic()
	for _, x := range g.order {
		size += x.size()
	}
	return size + g.protocolSize(), true
}

func (r *rig) reloadWithBudget(size int64) {
	r.cfg.Budget = newBudget(size)
	r.reload()
}

func (r *rig) refuses(req kmsg.Request) bool {
	got := *r.send(req)
	return strings.Contains(got, "GROUP_MAX_SIZE_REACHED") || strings.Contains(got, "INVALID_COMMIT_OFFSET_SIZE")
}

func commitTo(group string, partition int) *kmsg.OffsetCommitRequest {
	req := commitBy(8, "", -1, fmt.Sprint("a", partition))
	req.Group = group
	return req
}

func TestFloodsLeaveExistingGroupsWorking(t *testing.T) {
	const size = 1 << 20
	join := func(group string, version int16) kmsg.Request {
		req := classicJoin("", "")
		req.Group, req.Version, req.InstanceID = group, version, nil
		return req
	}
	consume := func(group string, i int, options ...heartbeatOption) kmsg.Request {
		req := enter(fmt.Sprint("m", i), options...)
		req.Group = group
		return req
	}
	for name, flood := range map[string]func(i int) kmsg.Request{
		"groups":     func(i int) kmsg.Request { return commitTo(fmt.Sprint(i), 0) },
		"long names": func(i int) kmsg.Request { return commitTo(fmt.Sprintf("%30000d", i), 0) },
		"offsets": func(i int) kmsg.Request {
			req := commitTo("flood", i)
			req.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 4000))
			return req
		},
		"classic groups":  func(i int) kmsg.Request { return join(fmt.Sprint(i), 3) },
		"classic members": func(int) kmsg.Request { return join("flood", 3) },
		"pending members": func(int) kmsg.Request { return join("flood", 5) },
		"KIP-848 groups":  func(i int) kmsg.Request { return consume(fmt.Sprint(i), i) },
		"subscriptions":   func(i int) kmsg.Request { return consume("flood", i, names(fmt.Sprintf("%09000d", i))) },
		"patterns":        func(i int) kmsg.Request { return consume("flood", i, matching(fmt.Sprint("x{900}", i))) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, ConsumerConfig{})
			r.reloadWithBudget(size)
			for _, group := range []string{"offsets", "classic", "consumer"} {
				r.send(commitTo(group, 0))
			}
			for i := 0; !r.refuses(flood(i)); i++ {
				if used := r.cfg.Budget.Used(); i > 5000 || used > size*5/4 {
					t.Fatalf("%d requests were accepted, and take %d bytes", i, used)
				}
			}
			for _, req := range []kmsg.Request{commitTo("offsets", 0), join("classic", 3), consume("consumer", 0)} {
				if r.refuses(req) {
					t.Errorf("%T of an existing group was refused", req)
				}
			}
			if r.m.Resign(r.now); r.cfg.Budget.Used() != 0 {
				t.Errorf("%d bytes are counted after the end", r.cfg.Budget.Used())
			}
		})
	}
}

func TestGroupsAboveTheBudgetLoad(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	for i := range 100 {
		r.send(commitTo(fmt.Sprint(i), 0))
	}
	r.send(commitTo("g", 0))
	r.reloadWithBudget(16 << 10)
	if !r.refuses(commitTo("new", 0)) || len(r.m.groups) != 101 {
		t.Fatalf("%d groups, want the 101 stored ones", len(r.m.groups))
	}
	if r.refuses(commitTo("0", 1)) || r.refuses(enter("m")) {
		t.Error("a stored group got no new offset or member")
	}
	for i := range 100 {
		r.send(&kmsg.DeleteGroupsRequest{Groups: []string{fmt.Sprint(i)}})
	}
	if r.refuses(commitTo("new", 0)) {
		t.Error("deleting groups made no room")
	}
}

func TestAssignmentNeedsRoom(t *testing.T) {
	r := newRig(t, ConsumerConfig{})
	r.reloadWithBudget(16 << 10)
	r.send(classicJoin("", ""))
	r.pass(10 * time.Second)
	g := r.m.groups["g"].asClassic()
	req := classicSync(g.leader.id, g.generation, "")
	req.GroupAssignment[0].MemberAssignment = make([]byte, 32<<10)
	if !r.refuses(req) {
		t.Error("an assignment of twice the budget was accepted")
	}
}
