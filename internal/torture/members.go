package torture

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/torture/history"
)

const (
	// memberGroup uses the classic protocol.
	memberGroup = "torture-members"
	// The members of mixedGroup pick a protocol whenever they join. So it is a group of KIP-848, a
	// mixed one and a classic one in turn.
	mixedGroup = "torture-mixed"
)

// mixedMembers is the size of mixedGroup. Each member adds much to the cost of a simulated hour.
func (r *run) mixedMembers() int {
	if r.Stretch > 1 {
		return 2
	}
	return 3
}

// memberTimes returns a group's session timeout and heartbeat interval.
func (r *run) memberTimes(group string) (session, heartbeat time.Duration) {
	session = 6 * time.Second
	if group != memberGroup {
		session = min(r.stretch(session), 18*time.Second)
	}
	return session, min(r.stretch(500*time.Millisecond), session/3)
}

// pickProtocol returns the options for one of the group protocols and assignors that the cluster has.
func (r *run) pickProtocol(rnd *rand.Rand) []kgo.Opt {
	if r.has.newGroups && rnd.IntN(5) < 3 {
		assignor := []kgo.GroupBalancer{kgo.StickyBalancer(), kgo.RangeBalancer()}[rnd.IntN(2)]
		return []kgo.Opt{newestProtocol(), kgo.ServerSideBalancer(), kgo.Balancers(assignor)}
	}
	return nil
}

func (r *run) memberOptions(name, group, topic string, protocol []kgo.Opt) []kgo.Opt {
	session, heartbeat := r.memberTimes(group)
	return append(append(r.options(name), protocol...),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(min(r.stretch(fetchWait), longestWait)), kgo.FetchMaxPartitionBytes(16<<10),
		kgo.SessionTimeout(session), kgo.HeartbeatInterval(heartbeat), kgo.RebalanceTimeout(session+4*time.Second))
}

// member returns a client that consumes in a group, and leaves and joins again now and then.
func (r *run) member(group string) func(context.Context, string, *rand.Rand) error {
	return func(ctx context.Context, name string, rnd *rand.Rand) (err error) {
		for err == nil && ctx.Err() == nil {
			m := &membership{run: r, name: name, group: group, next: make(map[partition]int64), owned: make(map[partition]int64)}
			var protocol []kgo.Opt
			if group == mixedGroup {
				protocol, m.linger = r.pickProtocol(rnd), time.Duration(rnd.Int64N(int64(min(r.stretch(time.Second), 4*time.Second))))
			}
			err = m.consume(ctx, 30+rnd.IntN(100), protocol)
		}
		return err
	}
}

// membership lasts from a member's joining to its leaving.
type membership struct {
	*run
	name, group string
	linger      time.Duration // how long it keeps partitions that it is asked to give up

	mu    sync.Mutex
	id    string              // the member id under which the operations in owned began
	next  map[partition]int64 // offsets
	owned map[partition]int64 // history.Own operations; 0 for a partition that was kept from a former id
}

func (m *membership) gain(_ context.Context, k *kgo.Client, assigned map[string][]int32) {
	id, _ := k.GroupMetadata()
	m.gainAs(id, assigned)
}

// gainAs takes the partitions that a rebalance has added. Those that it has taken are gone by now.
func (m *membership) gainAs(id string, assigned map[string][]int32) {
	m.actsAs(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	for topic, list := range assigned {
		for _, i := range list {
			if p := (partition{topic, i}); m.owned[p] == 0 {
				m.owned[p] = 0
			}
		}
	}
	for p, op := range m.owned {
		if op == 0 {
			m.owned[p] = m.hist.Begin(history.Event{Op: history.Own, Client: m.name, Group: m.group, Topic: p.topic, Partition: p.index})
		}
	}
}

// actsAs ends what the member owned under another id. A classic franz-go member that was removed
// joins under a new id without reporting its partitions as lost. Its commits are then accepted
// again, but prove nothing about the time between.
func (m *membership) actsAs(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if id == m.id {
		return
	}
	m.id = id
	for p, op := range m.owned {
		if op != 0 {
			m.hist.End(op, history.Event{Is: history.OK})
			m.owned[p] = 0
		}
	}
}

// revoke commits once more, which proves that the member has owned its partitions until then.
func (m *membership) revoke(ctx context.Context, k *kgo.Client, gone map[string][]int32) {
	offsets := make(map[partition]int64)
	m.mu.Lock()
	for p, next := range m.next {
		if slices.Contains(gone[p.topic], p.index) {
			offsets[p] = next
		}
	}
	m.mu.Unlock()
	if len(offsets) > 0 && wait(ctx, m.linger) {
		m.commit(ctx, k, offsets)
	}
	m.lose(ctx, k, gone)
}

func (m *membership) lose(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for topic, list := range gone {
		for _, i := range list {
			m.dropLocked(partition{topic, i})
		}
	}
}

func (m *membership) dropLocked(p partition) {
	if id := m.owned[p]; id != 0 {
		m.hist.End(id, history.Event{Is: history.OK})
	}
	delete(m.owned, p)
	delete(m.next, p)
}

func (m *membership) consume(ctx context.Context, polls int, protocol []kgo.Opt) error {
	k, l, err := m.newClient(append(m.memberOptions(m.name, m.group, m.topic, protocol), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(m.gain), kgo.OnPartitionsRevoked(m.revoke), kgo.OnPartitionsLost(m.lose))...)
	if err != nil {
		return err
	}
	defer func() {
		k.CloseAllowingRebalance()
		m.mu.Lock()
		defer m.mu.Unlock()
		for p := range m.owned {
			m.dropLocked(p)
		}
	}()
	for ; polls > 0 && m.current(l); polls-- {
		poll, cancel := context.WithTimeout(ctx, m.stretch(time.Second))
		fetches := k.PollRecords(poll, 500)
		cancel()
		if ctx.Err() != nil {
			return nil
		}
		offsets := make(map[partition]int64)
		fetches.EachPartition(func(f kgo.FetchTopicPartition) {
			if p := (partition{f.Topic, f.Partition}); len(f.Records) > 0 {
				offsets[p] = m.consumed(p, f.Records)
			}
		})
		fetches.EachError(func(topic string, i int32, err error) {
			if strings.HasPrefix(err.Error(), "encoded ") { // a checksum or a length is wrong
				m.gotDamage(partition{topic, i}, err)
			}
		})
		if len(offsets) > 0 {
			m.commit(ctx, k, offsets)
		}
		k.AllowRebalance()
	}
	return nil
}

// consumed notes what a member was given, and where it is then.
func (m *membership) consumed(p partition, records []*kgo.Record) (next int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	from, on := m.next[p]
	if !on {
		from = history.FromCommitted
	}
	got := runs(records)
	m.noteRead(p, from, got)
	m.next[p] = after(got, 0)
	return m.next[p]
}

// gotDamage notes damaged bytes. The client asks for them again: the member stays where it is.
func (m *membership) gotDamage(p partition, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteRead(p, m.next[p], []history.Run{damaged(m.next[p], err)})
}

func (m *membership) noteRead(p partition, from int64, got []history.Run) {
	id := m.hist.Begin(history.Event{Op: history.Read, Client: m.name, Via: history.Group, Group: m.group, Topic: p.topic, Partition: p.index, Offset: from})
	m.hist.End(id, history.Event{Is: history.OK, Runs: got})
}

func (m *membership) commit(ctx context.Context, k *kgo.Client, next map[partition]int64) {
	ids, offsets := make(map[int32]int64), make(map[int32]kgo.EpochOffset)
	for p, offset := range next {
		offsets[p.index] = kgo.EpochOffset{Epoch: -1, Offset: offset}
		ids[p.index] = m.hist.Begin(history.Event{Op: history.Commit, Client: m.name, Group: m.group, Topic: p.topic, Partition: p.index, Offset: offset})
	}
	commit, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	k.CommitOffsetsSync(commit, map[string]map[int32]kgo.EpochOffset{m.topic: offsets}, func(_ *kgo.Client, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if err == nil && resp != nil {
			m.actsAs(req.MemberID)
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					if id, ok := ids[p.Partition]; ok && p.ErrorCode == 0 {
						m.hist.End(id, history.Event{Is: history.OK})
						delete(ids, p.Partition)
					}
					err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
		for _, id := range ids { // an earlier try of the same request may have been taken
			m.hist.End(id, history.Event{Is: history.Unknown, Text: text(err)})
		}
	})
}
