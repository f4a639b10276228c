package testcluster

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// habit is what a modelGroup does from its change on. Until then it reads everything.
type habit string

const (
	readsAll       habit = "reads everything"
	noticesAdded   habit = "notices added partitions"
	seeksBackOnce  habit = "seeks back once"
	seeksForward   habit = "seeks to the end once"
	isTrimmed      habit = "has its topic trimmed"
	missesAdded    habit = "misses added partitions"
	neverReadsOne  habit = "never reads one partition" // from the start
	dropsOne       habit = "stops reading one partition"
	hangs          habit = "hangs"
	leaves         habit = "leaves"
	seeksBackAgain habit = "seeks back again and again"
	staysBehind    habit = "stays six minutes behind"
	commitsTooHigh habit = "commits beyond the end, and hangs"
	commitsBelow0  habit = "commits a negative offset, and hangs"
)

var (
	goodHabits = []habit{readsAll, noticesAdded, seeksBackOnce, seeksForward, isTrimmed}
	allHabits  = append(slices.Clone(goodHabits),
		missesAdded, neverReadsOne, dropsOne, hangs, leaves, seeksBackAgain, staysBehind, commitsTooHigh, commitsBelow0)
)

// modelGroup is a group with one consumer and a topic of the same name. It knows which records it has really read.
// Like librdkafka, it commits only the offsets that have changed.
type modelGroup struct {
	t      *testing.T
	client *kgo.Client
	random *rand.Rand

	name        string
	habit       habit
	subscribes  bool          // or assigns its own partitions
	fromLatest  bool          // auto.offset.reset
	commitEvery int           // steps
	changeAt    int           // step
	eventShift  time.Duration // of the records' timestamps

	partitions []*modelPartition
	assigned   int // the first partitions
	member     string
	generation int32
	stopped    bool
}

type modelPartition struct {
	busy                float64     // the chance of a record in each step
	unreadSince         []time.Time // by offset; zero once the record is read, deleted or skipped by a seek
	position, committed int
}

func newModelGroup(t *testing.T, client *kgo.Client, random *rand.Rand, index int) *modelGroup {
	g := &modelGroup{
		t: t, client: client, random: random, name: fmt.Sprint("g", index), generation: -1,
		habit:       allHabits[index%len(allHabits)],
		subscribes:  random.IntN(3) > 0,
		fromLatest:  random.IntN(4) == 0,
		commitEvery: []int{1, 1, 2, 6}[random.IntN(4)],
		changeAt:    12 + random.IntN(24),
		eventShift:  []time.Duration{0, -72 * time.Hour, 30 * time.Minute}[random.IntN(3)],
	}
	g.addPartitions(2)
	g.partitions[0].busy = 1
	return g
}

func (g *modelGroup) String() string {
	return fmt.Sprintf("%s (%s at step %d; subscribes: %v, from the latest: %v, commits every %d steps, timestamps %v)",
		g.name, g.habit, g.changeAt, g.subscribes, g.fromLatest, g.commitEvery, g.eventShift)
}

func (g *modelGroup) addPartitions(n int) {
	for range n {
		g.partitions = append(g.partitions, &modelPartition{busy: []float64{1, 0.3, 0.03, 0}[g.random.IntN(4)]})
	}
}

// write returns the records of one step. Each partition's first step has one.
func (g *modelGroup) write() (records []*kgo.Record) {
	for index, p := range g.partitions {
		if len(p.unreadSince) == 0 || g.random.Float64() < p.busy {
			p.unreadSince = append(p.unreadSince, time.Now())
			records = append(records, &kgo.Record{Topic: g.name, Partition: int32(index), Timestamp: time.Now().Add(g.eventShift)})
		}
	}
	return records
}

// longestUnread returns for how long the oldest unread record has been there.
func (g *modelGroup) longestUnread() (longest time.Duration) {
	for _, p := range g.partitions {
		for _, written := range p.unreadSince {
			if !written.IsZero() {
				longest = max(longest, time.Since(written))
			}
		}
	}
	return longest
}

func (g *modelGroup) start() {
	g.takePartitions()
	for _, p := range g.partitions {
		if g.fromLatest {
			p.position = len(p.unreadSince)
			p.committed = p.position
		}
	}
}

func (g *modelGroup) step(step int) {
	if step == g.changeAt {
		g.change()
	}
	if g.stopped {
		return
	}
	changed := step >= g.changeAt
	for index, p := range g.partitions[:g.assigned] {
		switch {
		case index == 1 && (g.habit == neverReadsOne || g.habit == dropsOne && changed):
		case changed && g.habit == seeksBackAgain:
			p.position = (p.position + 1) % min(len(p.unreadSince)+1, 8)
			clear(p.unreadSince[:p.position])
		case g.habit == staysBehind:
			p.readOlderThan(6 * time.Minute)
		default:
			p.readOlderThan(0)
		}
	}
	if step%g.commitEvery == 0 {
		g.commitPositions()
	}
}

// readOlderThan also forgets what precedes the position: a commit there says that the group does not want it.
func (p *modelPartition) readOlderThan(age time.Duration) {
	for p.position < len(p.unreadSince) && time.Since(p.unreadSince[p.position]) >= age {
		p.position++
		clear(p.unreadSince[:p.position])
	}
}

func (g *modelGroup) change() {
	first, admin := g.partitions[0], kadm.NewClient(g.client)
	switch g.habit {
	case noticesAdded, missesAdded:
		_, err := admin.CreatePartitions(g.t.Context(), 2, g.name)
		mustSucceed(g.t, err)
		g.client.ForceMetadataRefresh()
		g.addPartitions(2)
		if g.habit == noticesAdded {
			g.takePartitions()
		}
	case seeksBackOnce:
		first.position = 1
		g.commitPositions()
	case seeksForward:
		first.position = len(first.unreadSince)
		clear(first.unreadSince)
	case isTrimmed:
		_, err := admin.DeleteRecords(g.t.Context(), kadm.Offsets{g.name: {0: {Topic: g.name, At: int64(len(first.unreadSince))}}})
		mustSucceed(g.t, err)
		clear(first.unreadSince)
	case commitsTooHigh, commitsBelow0:
		nonsense := make(map[int32]int)
		for index, p := range g.partitions {
			nonsense[int32(index)] = len(p.unreadSince) + []int{20, 100_000}[g.random.IntN(2)]
			if g.habit == commitsBelow0 {
				nonsense[int32(index)] = -7
			}
		}
		g.commit(nonsense)
		g.stopped = true
	case leaves:
		g.leave()
		g.stopped = true
	case hangs:
		g.stopped = true
	}
}

// takePartitions assigns all present partitions to the consumer.
func (g *modelGroup) takePartitions() {
	g.assigned = len(g.partitions)
	if !g.subscribes {
		return
	}
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{g.name}}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType = g.name, "consumer"
	join.SessionTimeoutMillis = int32((30 * time.Minute).Milliseconds()) // needs no heartbeats
	join.RebalanceTimeoutMillis = join.SessionTimeoutMillis
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
	testwait.For(g.t, "a generation", func() error {
		join.MemberID = g.member
		joined, err := join.RequestWith(g.t.Context(), g.client)
		if err != nil {
			return err
		}
		g.member, g.generation = joined.MemberID, joined.Generation
		return kerr.ErrorForCode(joined.ErrorCode)
	})
	topic := kmsg.ConsumerMemberAssignmentTopic{Topic: g.name}
	for index := range g.assigned {
		topic.Partitions = append(topic.Partitions, int32(index))
	}
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{topic}}
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = g.name, g.member, g.generation
	sync.ProtocolType, sync.Protocol = &join.ProtocolType, &join.Protocols[0].Name
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: g.member, MemberAssignment: assignment.AppendTo(nil)}}
	synced, err := sync.RequestWith(g.t.Context(), g.client)
	mustSucceed(g.t, err)
	mustSucceed(g.t, kerr.ErrorForCode(synced.ErrorCode))
}

func (g *modelGroup) leave() {
	if !g.subscribes {
		return
	}
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group, req.Members = g.name, []kmsg.LeaveGroupRequestMember{{MemberID: g.member}}
	resp, err := req.RequestWith(g.t.Context(), g.client)
	mustSucceed(g.t, err)
	mustSucceed(g.t, kerr.ErrorForCode(resp.ErrorCode))
}

func (g *modelGroup) commitPositions() {
	moved := make(map[int32]int)
	for index, p := range g.partitions {
		if p.position != p.committed {
			moved[int32(index)] = p.position
			p.committed = p.position
		}
	}
	if len(moved) > 0 {
		g.commit(moved)
	}
}

func (g *modelGroup) commit(offsets map[int32]int) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: g.name}
	for index, offset := range offsets {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: index, Offset: int64(offset), LeaderEpoch: -1})
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = g.name, g.member, g.generation
	req.Topics = []kmsg.OffsetCommitRequestTopic{topic}
	testwait.For(g.t, "a commit", func() error {
		resp, err := req.RequestWith(g.t.Context(), g.client)
		if err != nil {
			return err
		}
		for _, p := range resp.Topics[0].Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
		return err
	})
}
