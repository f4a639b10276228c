//go:build ageing

package ageing

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const idsAtOnce = 20

// useCoordinators deletes half of its groups, and leaves the others and the transactional ids to expire.
func (r *round) useCoordinators() {
	client, err := r.connect()
	if err != nil {
		r.err.Store(&err)
		return
	}
	defer client.Close()
	var wg sync.WaitGroup
	for first := range idsAtOnce {
		wg.Go(func() {
			for i := first; i < *idsPerRound; i += idsAtOnce {
				r.useGroup(client, i, "classic", r.visitClassic)
				r.useGroup(client, i, "consumer", r.visitConsumer)
				r.registerTransactionalID(client)
			}
		})
	}
	wg.Wait()
}

// useGroup uses the round's i-th group of a protocol. Later rounds bring new members to the first one.
func (r *round) useGroup(client *kgo.Client, i int, protocol string, visit func(context.Context, *kgo.Client, string) error) {
	adm, group := kadm.NewClient(client), r.newName()
	if i == 0 {
		group = fmt.Sprint(lasting, "-", protocol, "-", r.number%roundsAtOnce)
	}
	r.step("join and leave a "+protocol+" group", 3, func(ctx context.Context) error {
		err := visit(ctx, client, group)
		if err != nil {
			group = r.newName() // a member may be left in the old one
		}
		return err
	})
	var offsets kadm.Offsets
	offsets.AddOffset(lasting, 0, 1, -1)
	offsets.AddOffset(r.name, 0, 1, -1)
	r.step("commit offsets", 1, func(ctx context.Context) error { return adm.CommitAllOffsets(ctx, group, offsets) })
	if i%2 == 1 {
		r.step("delete a group", 1, func(ctx context.Context) error {
			_, err := adm.DeleteGroup(ctx, group)
			return ignore(kerr.GroupIDNotFound, err)
		})
	}
}

func (r *round) registerTransactionalID(client *kgo.Client) {
	r.step("register a transactional id", 1, func(ctx context.Context) error {
		req := kmsg.NewInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = new(r.newName()), 60_000
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// visitClassic joins a group as a new static member, takes an assignment and leaves.
func (r *round) visitClassic(ctx context.Context, client *kgo.Client, group string) error {
	instance, subscription := new(r.newName()), kmsg.ConsumerMemberMetadata{Topics: []string{r.name}}
	joined, err := (&kmsg.JoinGroupRequest{
		Group: group, InstanceID: instance, SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 10_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	synced, err := (&kmsg.SyncGroupRequest{
		Group: group, Generation: joined.Generation, MemberID: joined.MemberID, InstanceID: instance, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol,
	}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	left, err := (&kmsg.LeaveGroupRequest{Group: group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: joined.MemberID, InstanceID: instance}}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return errors.Join(kerr.ErrorForCode(joined.ErrorCode), kerr.ErrorForCode(synced.ErrorCode), kerr.ErrorForCode(left.ErrorCode))
}

// visitConsumer joins a KIP-848 group with a new regular expression, sends a heartbeat and leaves.
func (r *round) visitConsumer(ctx context.Context, client *kgo.Client, group string) error {
	req := kmsg.NewConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis = group, r.newName(), 10_000
	req.SubscribedTopicNames, req.SubscribedTopicRegex = []string{lasting}, new(r.name+".*")
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, leave := range []bool{false, false, true} {
		if leave {
			req.MemberEpoch = -1
		}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		req.MemberEpoch = resp.MemberEpoch
	}
	return nil
}
