package dashboard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/progress"
)

const (
	maxOffsets = 5000 // partitions of a topic whose offsets are asked for
	maxGroups  = 1000 // that are listed
	maxLags    = 200  // groups whose lag is asked for
)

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

// Group is a consumer group in a list.
type Group struct {
	Name         string   `json:"group"`
	State        string   `json:"state"`
	ProtocolType string   `json:"protocol_type"`
	GroupType    string   `json:"group_type"` // classic, consumer or share; empty if it was not described
	Coordinator  int32    `json:"coordinator"`
	Members      *int     `json:"members"`
	Partitions   *int     `json:"partitions"` // of the topics that it reads
	Lag          *int64   `json:"lag"`        // of those partitions whose lag is known
	Unknown      int      `json:"unknown"`    // partitions whose lag is not
	Topics       []string `json:"topics,omitempty"`

	// Progress sums up the reports that the viewer sees.
	Progress *progress.Summary `json:"progress,omitempty"`
	Reports  []progress.Topic  `json:"topic_progress,omitempty"`
}

// Groups are all groups, by name.
type Groups struct {
	At     int64   `json:"at"`
	Total  int     `json:"total"`
	Groups []Group `json:"groups"`
	Cut    string  `json:"cut,omitempty"` // what is left out
	Failed string  `json:"failed,omitempty"`
}

func (k *kafkaSide) groups(ctx context.Context) (any, error) {
	adm, err := k.admin()
	if err != nil {
		return nil, err
	}
	var reports map[string][]progress.Topic
	var asking sync.WaitGroup
	asking.Go(func() { reports = clientutil.AllProgress(ctx, k.client) })
	listed, err := clientutil.ListGroups(ctx, k.client)
	asking.Wait()
	if err != nil && len(listed) == 0 {
		return nil, fmt.Errorf("list groups: %w", err)
	}
	all := Groups{At: k.now().UnixMilli(), Total: len(listed), Groups: []Group{}}
	if err != nil {
		all.Failed = "Groups are missing from this list: " + err.Error()
	}
	for _, g := range listed.Sorted() {
		if len(all.Groups) < maxGroups {
			all.Groups = append(all.Groups, Group{Name: g.Group, State: g.State, ProtocolType: g.ProtocolType, Coordinator: g.Coordinator, Reports: reports[g.Group]})
		}
	}
	known := all.Groups[:min(len(all.Groups), maxLags)]
	if len(known) < len(listed) {
		all.Cut = fmt.Sprintf("lag is shown of the first %d groups, and %d of %d are listed", len(known), len(all.Groups), len(listed))
	}
	if len(known) == 0 {
		return all, nil
	}
	names := make([]string, len(known))
	for i, g := range known {
		names[i] = g.Name
	}
	details, err := describeGroups(ctx, adm, names, func(g clientutil.Group) []progress.Topic { return reports[g.Name] })
	if err != nil {
		return nil, err
	}
	for i := range known {
		g := &known[i]
		d, ok := details[g.Name]
		if !ok {
			continue
		}
		members, partitions, lag := len(d.Members), len(d.Offsets), int64(0)
		g.State, g.GroupType, g.Members, g.Partitions, g.Lag = d.State, d.GroupType, &members, &partitions, &lag
		for _, o := range d.Offsets {
			if !slices.Contains(g.Topics, o.Topic) {
				g.Topics = append(g.Topics, o.Topic)
			}
			if o.Lag == nil {
				g.Unknown++
			} else {
				lag += *o.Lag
			}
		}
	}
	return all, nil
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
