package testcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// detail is a topic's first partition as a client sees it.
func detail(t *testing.T, adm *kadm.Client, topic string) kadm.PartitionDetail {
	t.Helper()
	details, err := adm.ListTopics(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	return details[topic].Partitions[0]
}

// Records that were deleted stay so: the new leader begins where the old one
// did, and the log start never goes back.
func TestDeleteRecordsSurvivesFailover(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	client := c.Client()
	adm := kadm.NewClient(client)
	ctx := t.Context()
	if _, err := adm.CreateTopic(ctx, 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	del := func(offset int64) kadm.DeleteRecordsResponse {
		var at kadm.Offsets
		at.Add(kadm.Offset{Topic: "t", Partition: 0, At: offset})
		rs, err := adm.DeleteRecords(ctx, at)
		if err != nil {
			t.Fatal(err)
		}
		r, _ := rs.Lookup("t", 0)
		return r
	}
	if r := del(7); r.Err != nil || r.LowWatermark != 7 {
		t.Fatalf("%+v", r)
	}
	if r := del(3); r.Err != nil || r.LowWatermark != 7 {
		t.Errorf("the log start goes back: %+v", r)
	}
	if r := del(21); !errors.Is(r.Err, kerr.OffsetOutOfRange) {
		t.Errorf("beyond the end: %+v", r)
	}
	leader := func() (id int32) {
		t.Helper()
		testwait.True(t, "a leader", func() bool { id = detail(t, adm, "t").Leader; return id > 0 })
		return id
	}
	old := leader()
	c.Stop(old)
	testwait.True(t, "another leader", func() bool { l := detail(t, adm, "t").Leader; return l > 0 && l != old })
	start := func() int64 {
		t.Helper()
		var at kadm.ListedOffset
		testwait.True(t, "the log start", func() bool {
			offsets, err := adm.ListStartOffsets(ctx, "t")
			var ok bool
			at, ok = offsets.Lookup("t", 0)
			return err == nil && ok && at.Err == nil
		})
		return at.Offset
	}
	if got := start(); got != 7 {
		t.Errorf("the new leader begins at %d", got)
	}
	if r := del(-1); r.Err != nil || r.LowWatermark != 20 {
		t.Errorf("%+v", r)
	}
	c.Restart(old)
	c.Stop(leader())
	leader()
	if got := start(); got != 20 {
		t.Errorf("the third leader begins at %d", got)
	}
	// A topic that is compacted only keeps its records.
	if err := set(ctx, adm, "t", "cleanup.policy", "compact"); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "the policy to count", func() bool {
		return errors.Is(del(20).Err, kerr.PolicyViolation) || errors.Is(del(-1).Err, kerr.PolicyViolation)
	})
}

// A reassignment ends with the wanted replicas in the wanted order, another
// number of them too; the balancer leaves it there.
func TestReassignment(t *testing.T) {
	t.Parallel()
	c := Start(t, 4, nil)
	m := c.metadata(t)
	client := c.Client()
	adm := kadm.NewClient(client)
	ctx := t.Context()
	tp := cluster.TopicPartition{Topic: "t"}
	rs, err := client.Request(ctx, assigned("t", []int32{1, 2, 3}))
	if err != nil || rs.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
		t.Fatal(rs, err)
	}
	m.await("the placement", func(v *cluster.View) bool { return len(v.Assignments.Get(tp).Replicas) == 3 })
	m.settled(tp)
	if got := detail(t, adm, "t").Replicas; !slices.Equal(got, []int32{1, 2, 3}) {
		t.Errorf("placed on %v", got)
	}
	all := c.writers("t", 1, 1<<10, 5*time.Millisecond)
	fresh(t, "before the move", all)
	reassign := func(replicas ...int32) error {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("t", 0, replicas)
		rs, err := adm.AlterPartitionAssignments(ctx, req)
		if err != nil {
			return err
		}
		if r := rs["t"][0]; r.Err != nil {
			return fmt.Errorf("%w: %s", r.Err, r.ErrMessage)
		}
		return nil
	}
	if err := reassign(4, 2, 9); !errors.Is(err, kerr.InvalidReplicaAssignment) {
		t.Error("an unknown node:", err)
	}
	if err := reassign(); !errors.Is(err, kerr.NoReassignmentInProgress) {
		t.Error("nothing to cancel:", err)
	}
	for _, want := range [][]int32{{4, 2, 3}, {2, 4}, {1, 3, 4, 2}} {
		if err := reassign(want...); err != nil {
			t.Fatal(want, err)
		}
		testwait.True(t, "the reassignment to be done", func() bool {
			var s kadm.TopicsSet
			s.Add("t", 0)
			list, err := adm.ListPartitionReassignments(ctx, s)
			if err != nil {
				t.Fatal(err)
			}
			return len(list) == 0
		})
		m.settled(tp)
		testwait.True(t, "metadata to tell so", func() bool { return slices.Equal(detail(t, adm, "t").Replicas, want) })
	}
	fresh(t, "after the moves", all)
	c.finish(t, all)
}

// assigned asks for a topic on given nodes.
func assigned(topic string, replicas ...[]int32) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = topic, -1, -1
	for i, nodes := range replicas {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(i), nodes
		rt.ReplicaAssignment = append(rt.ReplicaAssignment, a)
	}
	req.Topics = append(req.Topics, rt)
	req.TimeoutMillis = 10_000
	return req
}

// Replicas that a client has chosen are where it wants them, new partitions' too.
func TestManualAssignment(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	m := c.metadata(t)
	client := c.Client()
	ctx := t.Context()
	create := func(req *kmsg.CreateTopicsRequest) kmsg.CreateTopicsResponseTopic {
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			t.Fatal(err)
		}
		return resp.Topics[0]
	}
	if r := create(assigned("bad", []int32{1, 7})); r.ErrorCode != kerr.InvalidReplicaAssignment.Code ||
		*r.ErrorMessage != "The manual partition assignment includes broker 7, but no such broker is registered." {
		t.Errorf("%d %s", r.ErrorCode, *r.ErrorMessage)
	}
	if r := create(assigned("t", []int32{3, 1}, []int32{2, 3}, []int32{3, 2})); r.ErrorCode != 0 || r.NumPartitions != 3 || r.ReplicationFactor != 2 {
		t.Fatalf("%+v", r)
	}
	grow := kmsg.NewPtrCreatePartitionsRequest()
	gt := kmsg.NewCreatePartitionsRequestTopic()
	gt.Topic, gt.Count = "t", 5
	for _, nodes := range [][]int32{{1, 3}, {1, 2}} {
		a := kmsg.NewCreatePartitionsRequestTopicAssignment()
		a.Replicas = nodes
		gt.Assignment = append(gt.Assignment, a)
	}
	grow.Topics, grow.TimeoutMillis = append(grow.Topics, gt), 10_000
	if resp, err := grow.RequestWith(ctx, client); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	for i, want := range [][]int32{{3, 1}, {2, 3}, {3, 2}, {1, 3}, {1, 2}} {
		tp := cluster.TopicPartition{Topic: "t", Partition: int32(i)}
		a := m.await("the placement", func(v *cluster.View) bool { return len(v.Assignments.Get(tp).Replicas) > 0 }).Assignments.Get(tp)
		for j, r := range a.Replicas {
			if r.Node != want[j] {
				t.Errorf("partition %d: %v, want nodes %v", i, a.Replicas, want)
			}
		}
	}
}

// A topic of more partitions than are allowed costs nothing, and its client learns how
// many are. Nor is it said to be possible.
func TestTooManyPartitions(t *testing.T) {
	t.Parallel()
	adm := kadm.NewClient(Start(t, 1, nil).Client())
	refused := func(what string, err error, message string) {
		if !errors.Is(err, kerr.InvalidPartitions) || !strings.Contains(message, strconv.Itoa(cluster.MaxPartitions)) {
			t.Errorf("%s: %v: %s", what, err, message)
		}
	}
	for _, create := range []func(context.Context, int32, int16, map[string]*string, ...string) (kadm.CreateTopicResponses, error){
		adm.ValidateCreateTopics, adm.CreateTopics,
	} {
		rs, err := create(t.Context(), 2_000_000_000, 1, nil, "t")
		if err != nil {
			t.Fatal(err)
		}
		refused("create", rs["t"].Err, rs["t"].ErrMessage)
	}
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	rs, err := adm.UpdatePartitions(t.Context(), 2_000_000_000, "t")
	if err != nil {
		t.Fatal(err)
	}
	refused("grow", rs["t"].Err, rs["t"].ErrMessage)
}

// The preferred leader leads again once it is asked for, although the balancer
// is switched off; nothing is elected that leads already.
func TestElectPreferredLeaders(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	m := c.metadata(t)
	client := c.Client()
	adm := kadm.NewClient(client)
	ctx := t.Context()
	if resp, err := assigned("t", []int32{1, 2, 3}).RequestWith(ctx, client); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	m.await("the placement", func(v *cluster.View) bool {
		return len(v.Assignments.Get(cluster.TopicPartition{Topic: "t"}).Replicas) == 3
	})
	testwait.True(t, "node 1 to lead", func() bool { return detail(t, adm, "t").Leader == 1 })
	elect := func(how kadm.ElectLeadersHow) error {
		var s kadm.TopicsSet
		s.Add("t", 0)
		rs, err := adm.ElectLeaders(ctx, how, s)
		if err != nil {
			t.Fatal(err)
		}
		return rs["t"][0].Err
	}
	testwait.True(t, "the winner to know that it leads", func() bool {
		return errors.Is(elect(kadm.ElectPreferredReplica), kerr.ElectionNotNeeded)
	})
	if err := elect(kadm.ElectLiveReplica); !errors.Is(err, kerr.ElectionNotNeeded) {
		t.Error(err)
	}
	if err := m.store.SetRebalance(ctx, true); err != nil {
		t.Fatal(err)
	}
	c.Stop(1)
	testwait.True(t, "another leader", func() bool { l := detail(t, adm, "t").Leader; return l == 2 || l == 3 })
	if err := elect(kadm.ElectPreferredReplica); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
		t.Error(err)
	}
	c.Restart(1)
	testwait.True(t, "the election", func() bool {
		err := elect(kadm.ElectPreferredReplica)
		if err != nil && !errors.Is(err, kerr.PreferredLeaderNotAvailable) && !errors.Is(err, kerr.RequestTimedOut) && !errors.Is(err, kerr.ElectionNotNeeded) {
			t.Fatal(err)
		}
		return err == nil || errors.Is(err, kerr.ElectionNotNeeded)
	})
	testwait.True(t, "node 1 to lead", func() bool { return detail(t, adm, "t").Leader == 1 })
}

// led waits until all partitions of a topic have leaders.
func led(t *testing.T, adm *kadm.Client, topic string) {
	t.Helper()
	testwait.True(t, "the partitions to be led", func() bool {
		ts, err := adm.ListTopics(t.Context(), topic)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range ts[topic].Partitions {
			if p.Err != nil || p.Leader < 0 {
				return false
			}
		}
		return len(ts[topic].Partitions) > 0
	})
}

// Nodes tell of their own replicas and of the producers that they know.
func TestDescribeLogDirsAndProducers(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	client := c.Client()
	adm := kadm.NewClient(client)
	ctx := t.Context()
	if _, err := adm.CreateTopic(ctx, 2, 2, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 5000)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	led(t, adm, "t")
	dirs, err := adm.DescribeAllLogDirs(ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	replicas, bytes := 0, int64(0)
	dirs.Each(func(d kadm.DescribedLogDir) {
		if d.Err != nil {
			t.Error(d.Err)
		}
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			replicas++
			bytes += p.Size
		})
	})
	if replicas != 4 || bytes == 0 {
		t.Errorf("%d replicas with %d bytes", replicas, bytes)
	}
	producers, err := adm.DescribeProducers(ctx, nil)
	if err == nil {
		err = producers["t"].Partitions[0].Err
	}
	known := 0
	for _, p := range producers["t"].Partitions {
		known += len(p.ActiveProducers)
	}
	if err != nil || known != 1 {
		t.Errorf("%d producers, %v: %+v", known, err, producers)
	}
}

// A reassignment that can't go on is listed, and cancelled: the replicas are as
// they were.
func TestCancelledReassignment(t *testing.T) {
	t.Parallel()
	c := Start(t, 4, nil)
	m := c.metadata(t)
	client := c.Client()
	adm := kadm.NewClient(client)
	ctx := t.Context()
	tp := cluster.TopicPartition{Topic: "t"}
	if resp, err := assigned("t", []int32{1, 2, 3}).RequestWith(ctx, client); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	m.await("the placement", func(v *cluster.View) bool { return len(v.Assignments.Get(tp).Replicas) == 3 })
	m.settled(tp)
	for _, other := range []int32{1, 2, 3} {
		c.Network.Cut(4, other)
	}
	var s kadm.TopicsSet
	s.Add("t", 0)
	ask := func(replicas []int32) error {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("t", 0, replicas)
		rs, err := adm.AlterPartitionAssignments(ctx, req)
		if err != nil {
			return err
		}
		return rs["t"][0].Err
	}
	list := func() kadm.ListPartitionReassignmentsResponses {
		list, err := adm.ListPartitionReassignments(ctx, s)
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	if err := ask([]int32{4, 2, 3}); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "the reassignment to be listed", func() bool {
		got := list()["t"][0]
		return slices.Equal(got.AddingReplicas, []int32{4}) && slices.Equal(got.RemovingReplicas, []int32{1}) && slices.Equal(got.Replicas, []int32{4, 2, 3, 1})
	})
	testwait.True(t, "it to have begun", func() bool { return len(m.store.View().Assignments.Get(tp).Former) > 0 })
	testwait.True(t, "metadata to tell the old replicas and the new one", func() bool {
		p := detail(t, adm, "t")
		return slices.Equal(p.Replicas, []int32{4, 2, 3, 1}) && !slices.Contains(p.ISR, 4)
	})
	if err := ask([]int32{4, 3, 2}); err != nil {
		t.Fatal(err)
	}
	m.await("the second move", func(v *cluster.View) bool { return len(v.Ops) == 2 })
	for _, op := range m.store.View().Ops {
		if op.Cancel {
			t.Errorf("another order of followers has stopped the copy: %+v", op)
		}
	}
	if err := ask(nil); err != nil {
		t.Fatal(err)
	}
	m.await("the former replicas", func(v *cluster.View) bool {
		a := v.Assignments.Get(tp)
		return len(a.Replicas) == 3 && a.Replicas[0].Node == 1 && a.Generation > 2
	})
	if err := ask(nil); !errors.Is(err, kerr.NoReassignmentInProgress) {
		t.Error(err)
	}
	if len(list()) != 0 {
		t.Errorf("%v", list())
	}
}

// Who asks for a topic that isn't there is told of the one that this creates, but
// not if one of that name was deleted: then it may be that which is asked about.
func TestTopicCreatedByAsking(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	client := c.Client()
	ask := func(create bool) kmsg.MetadataResponseTopic {
		req := kmsg.NewPtrMetadataRequest()
		req.AllowAutoTopicCreation = create
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("t")}}
		resp, err := client.Broker(2).Request(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		return resp.(*kmsg.MetadataResponse).Topics[0]
	}
	var got kmsg.MetadataResponseTopic
	testwait.True(t, "an answer sooner than a node gives up waiting", func() bool {
		began := time.Now()
		got = ask(true)
		return time.Since(began) < 3*time.Second // kafka.Limits.MetadataWait
	})
	if got.ErrorCode != 0 || len(got.Partitions) != 1 || got.Partitions[0].Leader < 0 {
		t.Errorf("created: %+v", got)
	}
	if _, err := kadm.NewClient(client).DeleteTopic(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "the topic is gone", func() bool { return ask(false).ErrorCode == kerr.UnknownTopicOrPartition.Code })
	if got := ask(true); got.ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Errorf("deleted: %+v", got)
	}
	testwait.True(t, "another topic", func() bool { return ask(false).ErrorCode == 0 })
}
