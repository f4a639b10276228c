package clientutil

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/model/share"
)

// Member is a member of a group. Assigned is null unless it is a consumer.
type Member struct {
	ID       string             `json:"member_id"`
	Instance string             `json:"instance_id,omitempty"`
	Client   string             `json:"client_id"`
	Host     string             `json:"host"`
	Assigned map[string][]int32 `json:"assigned"`

	// In a KIP-848 group: the protocol that the member speaks, and its target while that differs.
	Protocol string             `json:"protocol,omitempty"`
	Target   map[string][]int32 `json:"target,omitzero"`
}

// Position is where a group is in a partition that it reads or has read. What is not known, or
// was never committed, is null.
type Position struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"` // of a share group: its start offset
	End       *int64 `json:"end"`
	Lag       *int64 `json:"lag"`
	Member    string `json:"member_id,omitempty"`
	Members   int    `json:"members,omitempty"` // of a share group, in place of Member

	Queue *share.Report `json:"queue,omitempty"` // see AddShareReports

	deleted   bool // its topic
	share     bool // the leader reports the lag
	unstarted bool // the share group has not fetched yet, so it has no lag

	gaps map[int32]progress.Gap // of its topic
}

// Members returns the members of a classic group. It is never nil.
func Members(g kadm.DescribedGroup) []Member {
	all := []Member{}
	for _, m := range g.Members {
		member := Member{ID: m.MemberID, Client: m.ClientID, Host: strings.TrimPrefix(m.ClientHost, "/")}
		if m.InstanceID != nil {
			member.Instance = *m.InstanceID
		}
		if a, ok := m.Assigned.AsConsumer(); ok {
			member.Assigned = make(map[string][]int32)
			for _, t := range a.Topics {
				member.Assigned[t.Topic] = slices.Sorted(slices.Values(t.Partitions))
			}
		}
		all = append(all, member)
	}
	return all
}

// consumerPositions is GroupOffsets.Positions for a consumer group.
func consumerPositions(committed kadm.OffsetResponses, members []Member, reports []progress.Topic) []Position {
	type key struct {
		topic     string
		partition int32
	}
	rows := make(map[key]Position)
	gaps := make(map[string]map[int32]progress.Gap)
	for _, t := range reports {
		rows[key{t.Name, 0}] = Position{Topic: t.Name}
		gaps[t.Name] = t.Gaps
	}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			rows[key{o.Topic, o.Partition}] = Position{Topic: o.Topic, Partition: o.Partition, Committed: &o.At}
		}
	})
	for _, m := range members {
		for topic, partitions := range m.Assigned {
			for _, p := range partitions {
				at := key{topic, p}
				rows[at] = Position{Topic: topic, Partition: p, Committed: rows[at].Committed, Member: m.ID}
			}
		}
	}
	all := slices.AppendSeq([]Position{}, maps.Values(rows))
	for i, p := range all {
		all[i].gaps = gaps[p.Topic]
	}
	slices.SortFunc(all, Position.compare)
	return all
}

func (p Position) compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

// AddLags returns the positions of several groups with End and Lag, which stay null where a
// partition's leader does not answer. It adds the other partitions of a consumer group's topics.
func AddLags(ctx context.Context, adm *kadm.Client, groups ...[]Position) [][]Position {
	topics := make(map[string]bool)
	for _, positions := range groups {
		for _, p := range positions {
			topics[p.Topic] = true
		}
	}
	if len(topics) == 0 {
		return groups // no topic would mean all
	}
	starts, ends := StartsAndEnds(ctx, adm, slices.Collect(maps.Keys(topics)))
	all := make([][]Position, len(groups))
	for i, positions := range groups {
		all[i] = addLags(positions, starts, ends)
	}
	return all
}

func addLags(positions []Position, starts, ends kadm.ListedOffsets) []Position {
	all := slices.Clone(positions)
	for i, p := range positions {
		if p.share || i > 0 && positions[i-1].Topic == p.Topic {
			continue
		}
		for index := range ends[p.Topic] {
			other := Position{Topic: p.Topic, Partition: index, gaps: p.gaps}
			if _, listed := slices.BinarySearchFunc(positions, other, Position.compare); !listed && index >= 0 {
				all = append(all, other)
			}
		}
	}
	slices.SortFunc(all, Position.compare)
	for i := range all {
		p := &all[i]
		topic, _ := ends.Lookup(p.Topic, -1)
		p.deleted = errors.Is(topic.Err, kerr.UnknownTopicOrPartition)
		p.End = Offset(ends, p.Topic, p.Partition)
		if p.Lag == nil {
			p.Lag = p.lag(Offset(starts, p.Topic, p.Partition))
		}
	}
	return all
}

// lag counts the offsets from the group's next record on. Without a commit, that is the partition's first. The lag
// is nil if an offset is not known, or if the commit is beyond the end.
func (p Position) lag(start *int64) *int64 {
	from := p.Committed
	if from == nil && !p.share {
		from = start
	}
	if from == nil || p.End == nil {
		return nil
	}
	if p.Committed != nil && *p.Committed > *p.End {
		return nil
	}
	next := *from
	if start != nil {
		next = max(next, *start)
	}
	if gap := p.gaps[p.Partition]; gap.From <= next {
		next = max(next, gap.To)
	}
	return new(max(*p.End-next, 0))
}

// TotalLag adds up the lag in topics that still exist. It is nil if some of that is not known.
func TotalLag(positions []Position) *int64 {
	var total int64
	for _, p := range positions {
		switch {
		case p.deleted, p.unstarted:
		case p.Lag == nil:
			return nil
		default:
			total += *p.Lag
		}
	}
	return &total
}

// Offset returns a partition's listed offset, or nil if it has none.
func Offset(listed kadm.ListedOffsets, topic string, partition int32) *int64 {
	if o, ok := listed.Lookup(topic, partition); ok && o.Err == nil {
		return &o.Offset
	}
	return nil
}

// StartsAndEnds lists the offsets of the partitions whose leaders respond. It asks for both at
// once, because a partition without a leader can use up all the time.
func StartsAndEnds(ctx context.Context, adm *kadm.Client, topics []string) (starts, ends kadm.ListedOffsets) {
	var wg sync.WaitGroup
	wg.Go(func() { starts, _ = adm.ListStartOffsets(ctx, topics...) })
	ends, _ = adm.ListEndOffsets(ctx, topics...) // an error concerns some partitions
	wg.Wait()
	return starts, ends
}
