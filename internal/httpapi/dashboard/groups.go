package dashboard

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/progress"
)

const maxOffsets = 5000 // partitions of a topic whose offsets are asked for

// Offsets are where a topic's partitions begin and end; null: its leader can't tell.
type Offsets struct {
	At    int64    `json:"at"` // milliseconds since 1970
	Start []*int64 `json:"start"`
	End   []*int64 `json:"end"`
	Cut   string   `json:"cut,omitempty"` // why there are none

	Tiers          *clientutil.TopicTiers           `json:"tiers,omitempty"`
	PartitionTiers map[int32]*tagged.PartitionTiers `json:"partition_tiers,omitempty"`
}

func (k *kafkaSide) offsets(ctx context.Context, topic string) (Offsets, error) {
	adm, err := k.admin()
	if err != nil {
		return Offsets{}, err
	}
	t, err := k.topic(ctx, topic)
	if err != nil {
		return Offsets{}, err
	}
	o := Offsets{At: k.now().UnixMilli(), Start: []*int64{}, End: []*int64{}}
	if len(t.Partitions) > maxOffsets {
		o.Cut = fmt.Sprintf("offsets of topics with more than %d partitions: raftsman topic describe", maxOffsets)
		return o, nil
	}
	var asking sync.WaitGroup
	asking.Go(func() { o.Tiers, o.PartitionTiers, _ = clientutil.DescribeStorage(ctx, k.client, t) }) // admin has set the client for good
	// An error is one of some partitions: their offsets stay unknown.
	starts, _ := adm.ListStartOffsets(ctx, topic)
	ends, _ := adm.ListEndOffsets(ctx, topic)
	asking.Wait()
	for i := range int32(len(t.Partitions)) {
		o.Start, o.End = append(o.Start, clientutil.Offset(starts, topic, i)), append(o.End, clientutil.Offset(ends, topic, i))
	}
	return o, nil
}

// GroupDetails are a group with its members and offsets: what raftsman group
// describe says.
type GroupDetails struct {
	At           int64                 `json:"at"`
	Name         string                `json:"group"`
	State        string                `json:"state"`
	ProtocolType string                `json:"protocol_type"`
	Protocol     string                `json:"protocol"`
	GroupType    string                `json:"group_type"`
	Coordinator  int32                 `json:"coordinator"`
	Members      []clientutil.Member   `json:"members"`
	Offsets      []clientutil.Position `json:"offsets"`

	// These are made for each viewer from the reports.
	Progress   *progress.Summary            `json:"progress,omitempty"`
	LagSeconds map[string]map[int32]float64 `json:"lag_seconds,omitempty"` // by topic and partition
	Points     []LagPoint                   `json:"points,omitempty"`
	Stalls     map[string][]progress.Stall  `json:"stalls,omitempty"` // by topic
	Suspect    bool                         `json:"suspect,omitempty"`
	reports    []progress.Topic

	// Of a share group. Queue adds up the offsets that the viewer sees.
	Queue      *clientutil.QueueTotals `json:"queue,omitempty"`
	Settings   []Setting               `json:"settings,omitempty"`
	NoSettings string                  `json:"no_settings,omitempty"` // why there are none
}

func (k *kafkaSide) group(ctx context.Context, name string) (any, error) {
	adm, err := k.admin()
	if err != nil {
		return nil, err
	}
	all, err := describeGroups(ctx, adm, []string{name}, func(g clientutil.Group) []progress.Topic {
		return clientutil.GroupProgress(ctx, k.client.Broker(int(g.Coordinator)), name)
	})
	if err != nil {
		return nil, err
	}
	g, ok := all[name]
	if !ok {
		return nil, unknownError{fmt.Errorf("group %q does not exist", name)}
	}
	if g.GroupType == clientutil.Share {
		k.describeQueue(ctx, g)
	}
	g.At = k.now().UnixMilli()
	return g, nil
}

// describeGroups leaves out groups that do not exist or whose coordinator does not
// answer; that is an error only of a single one.
func describeGroups(ctx context.Context, adm *kadm.Client, names []string, reportsOf func(clientutil.Group) []progress.Topic) (map[string]*GroupDetails, error) {
	described, err := clientutil.DescribeGroups(ctx, adm, names...)
	if err != nil && len(described) == 0 {
		return nil, fmt.Errorf("describe groups: %w", err)
	}
	fetching, cancel := dial.WithTimeout(ctx, askTimeout/2) // one share group without a leader must not hide all lags
	defer cancel()
	committed := clientutil.FetchOffsets(fetching, adm, names, func(name string) string { return described[name].Type })
	found := make(map[string]*GroupDetails)
	var positions [][]clientutil.Position
	var ordered []*GroupDetails
	for _, name := range names {
		g, ok := described[name]
		if !ok || errors.Is(g.Err, kerr.GroupIDNotFound) {
			continue
		}
		if err := errors.Join(g.Err, committed[name].Err); err != nil {
			if len(names) == 1 {
				return nil, fmt.Errorf("describe group %q: %w", name, err)
			}
			continue
		}
		d := &GroupDetails{
			Name: g.Name, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol, GroupType: g.Type,
			Coordinator: g.Coordinator, Members: g.Members, reports: reportsOf(g),
		}
		d.Offsets = committed[name].Positions(d.Members, d.reports)
		found[name], ordered, positions = d, append(ordered, d), append(positions, d.Offsets)
	}
	for i, offsets := range clientutil.AddLags(ctx, adm, positions...) {
		ordered[i].Offsets = offsets
	}
	return found, nil
}
