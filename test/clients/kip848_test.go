package clients

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/test/clients/agent"
)

// kip848Rows are the matrix's rows about the group protocol of KIP-848.
var kip848Rows = []row{
	{"KIP-848: commit; go on from there", serverSide(resume)},
	{"KIP-848: members join, leave, die", serverSide(rebalance(agent.ServerSide))},
}

// serverSide runs a feature with members that use KIP-848, and checks that the group was of that type.
func serverSide(f feature) feature {
	return func(ctx context.Context, tr trial) error {
		tr.assignor = agent.ServerSide
		if err := f(ctx, tr); err != nil {
			return err
		}
		_, err := tr.described(ctx)
		return err
	}
}

// shortenSessions gives KIP-848 groups the timeouts that classic members choose for themselves.
func (c *cluster) shortenSessions() {
	c.t.Helper()
	var settings []kadm.AlterConfig
	for name, ms := range map[string]int{"session.timeout.ms": sessionTimeout, "heartbeat.interval.ms": sessionTimeout / 6} {
		for _, prefix := range []string{"group.consumer.", "group.consumer.min."} {
			settings = append(settings, kadm.AlterConfig{Name: prefix + name, Value: new(strconv.Itoa(ms))})
		}
	}
	waitFor(c.t, "shorter sessions", time.Minute, func() error {
		results, err := c.adm.AlterBrokerConfigs(c.t.Context(), settings)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		return err
	})
}

// describedServerSideBy is describedBy for a KIP-848 group. It fails for a classic one.
func (tr trial) describedServerSideBy(ctx context.Context, node int) (groupView, error) {
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{tr.group}
	resp, err := req.RequestWith(ctx, tr.cl.Broker(node))
	if err != nil {
		return groupView{}, err
	}
	g := resp.Groups[0]
	if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
		return groupView{}, fmt.Errorf("ConsumerGroupDescribe: %w", err)
	}
	out := groupView{coordinator: node, state: g.State, protocol: g.AssignorName}
	for _, m := range g.Members {
		v := memberView{id: m.MemberID}
		for _, t := range m.Assignment.TopicPartitions {
			if t.Topic == tr.topic {
				v.partitions = t.Partitions
			}
		}
		out.members = append(out.members, v)
	}
	return out, nil
}
