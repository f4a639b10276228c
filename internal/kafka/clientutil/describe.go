package clientutil

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The types of group. They are also the values of a consumer's group.protocol.
const (
	Classic  = "classic"
	Consumer = "consumer" // KIP-848
)

// Group is a group of either type.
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

// DescribeGroups describes groups of either type. With an error, some are left out.
func DescribeGroups(ctx context.Context, adm *kadm.Client, names ...string) (map[string]Group, error) {
	classic, err := adm.DescribeGroups(ctx, names...)
	all := make(map[string]Group, len(classic))
	var others []string
	for name, g := range classic {
		if errors.Is(g.Err, kerr.GroupIDNotFound) || g.Err == nil && g.State == "Dead" {
			g.Err, others = kerr.GroupIDNotFound, append(others, name)
		}
		all[name] = Group{name, Classic, g.State, g.ProtocolType, g.Protocol, g.Coordinator.NodeID, Members(g), g.Err, g.ErrMessage}
	}
	if len(others) == 0 {
		return all, err
	}
	consumers, failure := adm.DescribeConsumerGroups(ctx, others...)
	for _, name := range others {
		switch g, answered := consumers[name]; {
		case answered:
			all[name] = consumerGroup(g)
		case !lacksAPI(failure):
			delete(all, name)
			err = failure
		}
	}
	return all, err
}

// lacksAPI reports whether a node is too old for a request. kgo does not export that error.
func lacksAPI(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	return err != nil && strings.Contains(err.Error(), "broker is too old")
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
func GroupTypes(ctx context.Context, adm *kadm.Client) func(group string) string {
	consumers, err := adm.ListGroupsByType(ctx, []string{Consumer})
	return func(group string) string {
		switch _, listed := consumers[group]; {
		case listed:
			return Consumer
		case err != nil:
			return ""
		}
		return Classic
	}
}
