package offsets_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func awaitStatus(t *testing.T, c *testcluster.Cluster, what string, cond func(report.Mirror) bool) {
	t.Helper()
	testwait.For(t, what, func() error {
		resp, err := http.Get("http://" + c.Member(1).Node.HTTPAddr() + "/mirrors/m")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		var m report.Mirror
		if err := json.NewDecoder(resp.Body).Decode(&m); err != nil || !cond(m) {
			return errors.Join(err, fmt.Errorf("%s: %+v", resp.Status, m))
		}
		return nil
	})
}

// commitInTransaction leaves the transaction open.
func commitInTransaction(ctx context.Context, producer *kgo.Client, group string, offset int64) error {
	id, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		return err
	}
	if _, err := producer.Request(ctx, &kmsg.AddOffsetsToTxnRequest{TransactionalID: group, ProducerID: id, ProducerEpoch: epoch, Group: group}); err != nil {
		return err
	}
	topics, err := kadm.NewClient(producer).ListTopics(ctx, "a")
	if err != nil {
		return err
	}
	_, err = producer.Request(ctx, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: group, ProducerID: id, ProducerEpoch: epoch, Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "a", TopicID: topics["a"].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, Metadata: new("\xff")}}}},
	})
	return err
}

func TestGroupsFollow(t *testing.T) {
	ctx, source, standby := t.Context(), testcluster.Start(t, 1, nil), testcluster.Start(t, 3, nil)
	client := source.Client()
	there, here := kadm.NewClient(client), kadm.NewClient(standby.Client())
	_, err := there.CreateTopic(ctx, 1, 1, nil, "a")
	for range 10 {
		must(t, err, client.ProduceSync(ctx, &kgo.Record{Topic: "a"}).FirstErr())
	}
	_, err = standby.Etcd.Client(t).Put(ctx, "/raftsman/test/mirrors/m", fmt.Sprintf(`{"from":[%q]}`, source.Brokers()[0]))
	must(t, err)
	awaitStatus(t, standby, "the records", func(m report.Mirror) bool { return m.Copied == 10 })
	if topics, err := there.ListTopicsWithInternal(kadm.WithAuthorizedOps(ctx)); err != nil || topics.Has(coordinator.OffsetsTopic) {
		t.Fatalf("the source has %v, %v", topics.Names(), err)
	}
	ends, err := there.ListEndOffsets(ctx, "a")
	must(t, err)
	commit := func(group string, at int64) {
		t.Helper()
		must(t, there.CommitAllOffsets(ctx, group, kadm.Offsets{"a": {0: {Topic: "a", At: at, LeaderEpoch: ends["a"][0].LeaderEpoch, Metadata: "\xff"}}}))
	}
	want := func(group string, state report.GroupState, reason string, at int64) {
		t.Helper()
		awaitStatus(t, standby, fmt.Sprint(group, " to be ", state), func(m report.Mirror) bool {
			return slices.ContainsFunc(m.Groups, func(g report.Group) bool {
				return g.Name == group && g.State == state && strings.Contains(g.Reason, reason)
			})
		})
		got, err := here.FetchOffsets(ctx, group)
		if o := got["a"][0]; err != nil || o.At != at || o.LeaderEpoch != -1 || o.Metadata != "\xff" {
			t.Fatalf("group %s has %+v, want %d: %v", group, o, at, err)
		}
	}
	join := func(c *testcluster.Cluster, group string, opts ...kgo.Opt) {
		t.Helper()
		must(t, c.Client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("a"), kgo.DisableAutoCommit())...).PollFetches(ctx).Err())
	}

	// An open transaction delays no offsets but its own.
	producer := source.Client(kgo.TransactionalID("eos"), kgo.TransactionTimeout(10*time.Minute))
	must(t, producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{Topic: "a"}).FirstErr())
	for _, group := range []string{"classic", "consumer", "eos", "moved", "reset"} {
		commit(group, 3)
	}
	commit("beyond", 500)
	must(t, commitInTransaction(ctx, producer, "eos", 9))
	join(source, "classic")
	join(source, "consumer", kgo.ServerSideBalancer())
	want("classic", report.GroupFollowing, "", 3)
	want("consumer", report.GroupFollowing, "", 3)
	want("eos", report.GroupWaiting, "an open transaction", 3)
	want("beyond", report.GroupReady, "", 11)
	want("moved", report.GroupReady, "", 3)
	want("reset", report.GroupReady, "", 3)

	join(standby, "moved")
	commit("moved", 5)
	commit("reset", 1)
	must(t, producer.EndTransaction(ctx, kgo.TryCommit))
	want("eos", report.GroupReady, "", 9)
	want("moved", report.GroupMoved, "lower than at the source", 3)
	want("reset", report.GroupReady, "", 1)

	// A client's own offset is neither lowered nor deleted.
	must(t, here.CommitAllOffsets(ctx, "reset", kadm.Offsets{"a": {0: {Topic: "a", At: 4, LeaderEpoch: -1, Metadata: "\xff"}}}))
	want("reset", report.GroupAhead, "", 4)
	_, err = there.DeleteGroups(ctx, "reset", "beyond")
	must(t, err)
	testwait.True(t, "the deletion", func() bool { got, err := here.FetchOffsets(ctx, "beyond"); return err == nil && len(got) == 0 })
	if got, err := here.FetchOffsets(ctx, "reset"); err != nil || got["a"][0].At != 4 {
		t.Fatalf("the group has %v: %v", got, err)
	}

	// Neither is that of a group which has had members here, even if they have not committed.
	commit("idle", 2)
	commit("unused", 2)
	want("idle", report.GroupReady, "", 2)
	member := standby.Client(kgo.ConsumerGroup("idle"), kgo.ConsumeTopics("a"), kgo.DisableAutoCommit())
	must(t, member.PollFetches(ctx).Err())
	want("idle", report.GroupMoved, "", 2)
	member.Close()
	want("unused", report.GroupReady, "", 2)
	_, err = there.DeleteGroups(ctx, "idle", "unused")
	must(t, err)
	testwait.True(t, "the deletion", func() bool { got, err := here.FetchOffsets(ctx, "unused"); return err == nil && len(got) == 0 })
	if got, err := here.FetchOffsets(ctx, "idle"); err != nil || got["a"][0].At != 2 {
		t.Fatalf("the group has %v: %v", got, err)
	}
	join(source, "fresh")
	awaitStatus(t, standby, "the note", func(m report.Mirror) bool {
		return slices.ContainsFunc(m.Findings, func(f report.Finding) bool { return f.Code == report.GroupWithoutOffsets && f.Subject == "fresh" })
	})
	checkShareGroups(t, source, standby)
}

func checkShareGroups(t *testing.T, source, standby *testcluster.Cluster) {
	ctx, there, here := t.Context(), source.Client(), standby.Client()
	set := func(group string, at int64) {
		t.Helper()
		must(t, clientutil.SetShareOffsets(ctx, there, group, kadm.Offsets{"a": {0: {At: at}}}))
	}
	want := func(group string, state report.GroupState, reason string, at int64) {
		t.Helper()
		awaitStatus(t, standby, fmt.Sprint(group, " to be ", state, " at ", at), func(m report.Mirror) bool {
			return slices.ContainsFunc(m.Groups, func(g report.Group) bool {
				return g.Name == group && g.Share && g.State == state && strings.Contains(g.Reason, reason)
			}) && clientutil.ShareOffsets(ctx, kadm.NewClient(here), []string{group})[group].At["a"][0].At == at
		})
	}
	differs := func(m report.Mirror) bool {
		return slices.ContainsFunc(m.Findings, func(f report.Finding) bool {
			return f.Subject == "working" && f.Code == report.GroupSettingsDiffer && strings.HasSuffix(f.Message, ": share.delivery.count.limit=3")
		})
	}
	const optIn = "errors.deadletterqueue.group.enable"
	queue, limit := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "queue"}, map[string]*string{"share.delivery.count.limit": new("3")}
	must(t, queue.Alter(ctx, there, limit, false), clientutil.TopicResource("a").Alter(ctx, there, map[string]*string{optIn: new("true")}, false))
	must(t, kadm.NewClient(here).CommitAllOffsets(ctx, "taken", kadm.Offsets{"a": {0: {Topic: "a", LeaderEpoch: -1}}}))
	for _, group := range []string{"queue", "rewound", "working", "taken"} {
		set(group, 3)
	}
	for _, group := range []string{"queue", "rewound", "working"} {
		want(group, report.GroupReady, "", 3)
	}
	want("taken", report.GroupWaiting, "another type", 0)
	testwait.True(t, "the setting", func() bool { return len(clientutil.GroupConfigs(ctx, here, []string{"queue"})["queue"].Own) == 1 })

	must(t, standby.Client(kgo.ShareGroup("working"), kgo.ConsumeTopics("a")).PollFetches(ctx).Err())
	set("working", 5)
	set("rewound", 1)
	set("queue", 5)
	want("queue", report.GroupReady, "", 5)
	want("rewound", report.GroupReady, "", 1)
	want("working", report.GroupMoved, "lower than at the source", 3)
	moved := clientutil.ConfigResource{Type: queue.Type, Name: "working"}
	must(t, moved.Alter(ctx, there, limit, false))
	awaitStatus(t, standby, "the other setting", differs)
	must(t, moved.Alter(ctx, here, limit, false))
	awaitStatus(t, standby, "equal settings", func(m report.Mirror) bool { return !differs(m) })
	got, err := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeTopic, Name: "a"}.Describe(ctx, here, []string{optIn})
	if must(t, err); *got[0].Value != "true" {
		t.Errorf("%s was not copied", optIn)
	}
}
