package clientutil

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The types of group. The first two are also the values of a consumer's group.protocol.
const (
	Classic  = "classic"
	Consumer = "consumer" // KIP-848
	Share    = "share"    // KIP-932
)

// Group is a group of any type.
type Group struct {
	Name         string
	Type         string
	State        string
	ProtocolType string
	Protocol     string // the assignor
	Coordinator  int32
	Members      []Member // never nil

	// Err is kerr.GroupIDNotFound for a group that does not exist.
	Err        error
	ErrMessage string
}

// DescribeGroup describes one group of any type. The error includes the group's own.
func DescribeGroup(ctx context.Context, adm *kadm.Client, name string) (g Group, err error) {
	err = AwaitCoordinator(ctx, func() error {
		described, err := DescribeGroups(ctx, adm, name)
		g = described[name]
		return cmp.Or(err, g.Err)
	})
	return g, err
}

// DescribeGroups describes groups of any type. With an error, some are left out.
func DescribeGroups(ctx context.Context, adm *kadm.Client, names ...string) (map[string]Group, error) {
	classic, err := adm.DescribeGroups(ctx, names...)
	all := make(map[string]Group, len(classic))
	for name, g := range classic {
		if errors.Is(g.Err, kerr.GroupIDNotFound) || g.Err == nil && g.State == "Dead" {
			g.Err = kerr.GroupIDNotFound
		}
		all[name] = Group{name, Classic, g.State, g.ProtocolType, g.Protocol, g.Coordinator.NodeID, Members(g), g.Err, g.ErrMessage}
	}
	err = cmp.Or(describeMissing(ctx, all, adm.DescribeConsumerGroups, consumerGroup), err)
	return all, cmp.Or(describeMissing(ctx, all, adm.DescribeShareGroups, shareGroup), err)
}

// describeMissing tries another type's API on the groups that were not found so far.
func describeMissing[M ~map[string]G, G any](ctx context.Context, all map[string]Group, describe func(context.Context, ...string) (M, error), convert func(G) Group) (err error) {
	missing := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(name string) bool { return !errors.Is(all[name].Err, kerr.GroupIDNotFound) })
	if len(missing) == 0 {
		return nil
	}
	described, failure := describe(ctx, missing...)
	for _, name := range missing {
		d, answered := described[name]
		switch g := convert(d); {
		case !answered && !lacksAPI(failure):
			delete(all, name)
			err = failure
		case answered && !errors.Is(g.Err, kerr.GroupIDNotFound) && !lacksAPI(g.Err):
			all[name] = g
		}
	}
	return err
}

// lacksAPI reports whether a node or the feature level is too old for a request. kgo does not export its error.
func lacksAPI(err error) bool {
	err = FirstShardError(err)
	return errors.Is(err, kerr.UnsupportedVersion) || err != nil && strings.Contains(err.Error(), "broker is too old")
}

func consumerGroup(g kadm.DescribedConsumerGroup) Group {
	d := Group{
		Name: g.Group, Type: Consumer, State: g.State, ProtocolType: "consumer", Protocol: g.AssignorName,
		Coordinator: g.Coordinator.NodeID, Members: []Member{}, Err: g.Err,
	}
	for _, m := range g.Members {
		member := Member{ID: m.MemberID, Client: m.ClientID, Host: strings.TrimPrefix(m.ClientHost, "/"), Protocol: Consumer, Assigned: partitionsOf(m.Assignment)}
		if m.InstanceID != nil {
			member.Instance = *m.InstanceID
		}
		if m.MemberType == 0 {
			member.Protocol = Classic
		}
		if target := partitionsOf(m.TargetAssignment); !maps.EqualFunc(target, member.Assigned, slices.Equal) {
			member.Target = target
		}
		d.Members = append(d.Members, member)
	}
	return d
}

func partitionsOf(set kadm.TopicsSet) map[string][]int32 {
	all := make(map[string][]int32, len(set))
	for topic, partitions := range set {
		all[topic] = slices.Sorted(maps.Keys(partitions))
	}
	return all
}

// GroupTypes returns a function that tells the type of a listed group. It says "" where a node
// does not answer.
func GroupTypes(ctx context.Context, client *kgo.Client) func(group string) string {
	req := kmsg.NewPtrListGroupsRequest()
	req.TypesFilter = []string{Consumer, Share}
	others, err := listGroups(ctx, client, req)
	return func(group string) string {
		switch g, listed := others[group]; {
		case g.ProtocolType == Share:
			return Share
		case listed:
			return Consumer
		case err != nil:
			return ""
		}
		return Classic
	}
}
