package cluster_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestBudgetRefusesOnlyNewKeys(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, ctx := testetcd.Start(t).Client(t), t.Context()
	unlimited := made(t, c, "")
	var stored []cluster.NewTopic
	names := []cluster.TopicName{{Name: "__consumer_offsets"}}
	for i := range 50 {
		stored = append(stored, cluster.NewTopic{Name: fmt.Sprint("t", i), Partitions: 1, ReplicationFactor: 1})
		names = append(names, cluster.TopicName{Name: stored[i].Name})
	}
	_, errs, _ := unlimited.CreateTopics(ctx, stored)
	must(errors.Join(errs...))

	b := budget.New("metadata", "--flag", 10_000, slog.New(slog.DiscardHandler), nil)
	store, err := cluster.New(cluster.Options{Client: c, Cluster: "test", Budget: b, RequestTimeout: time.Minute})
	must(err)
	_, err = store.EnsureMeta(ctx)
	must(err)
	s := running{store, &logs{}}
	s.start(t)
	s.sees(t, "more topics than the budget has room for", topics(50))
	if _, err := s.CreateTopic(ctx, "new", 1, 1, nil); !errors.Is(err, budget.ErrExceeded) {
		t.Fatalf("a new topic: %v", err)
	}
	must(s.AlterTopicConfig(ctx, "t0", func(config map[string]string) error { config["retention.ms"] = "1"; return nil }))
	_, err = s.CreateTopic(ctx, "__consumer_offsets", 1, 1, nil)
	must(err)

	errs, _ = s.DeleteTopics(ctx, names)
	must(errors.Join(errs...))
	s.sees(t, "no topic", topics(0))
	if b.Used() != 0 {
		t.Errorf("%d bytes are counted without a topic", b.Used())
	}
	if _, errs, _ = s.CreateTopics(ctx, stored); errs[0] != nil || !errors.Is(errs[20], budget.ErrExceeded) {
		t.Errorf("of one request's topics, the first got %v and a later one %v", errs[0], errs[20])
	}
}

func TestBudgetLeavesRoomForOperators(t *testing.T) {
	t.Parallel()
	b, ctx := budget.New("metadata", "--flag", 200_000, slog.New(slog.DiscardHandler), nil), t.Context()
	store, err := cluster.New(cluster.Options{Client: testetcd.Start(t).Client(t), Cluster: "test", Budget: b, RequestTimeout: time.Minute})
	if err == nil {
		_, err = store.EnsureMeta(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := running{store, &logs{}}
	s.start(t)
	s.sees(t, "etcd's keys", func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd })
	b.Add(1 << 20) // beyond the reserves
	if errs, _ := s.CreateACLs(ctx, []auth.ACL{aliceReads}); !errors.Is(errs[0], budget.ErrExceeded) {
		t.Errorf("an ACL that allows: %v", errs[0])
	}
	deny := func(topic int) error {
		acl := aliceReads
		acl.Permission, acl.Name = auth.Deny, fmt.Sprint(topic)
		errs, rev := s.CreateACLs(ctx, []auth.ACL{acl})
		s.applied(t, rev, nil)
		return errs[0]
	}
	denied := 0
	for denied < 10 && deny(denied) == nil {
		denied++
	}
	if denied == 0 || denied == 10 {
		t.Errorf("%d of 10 ACLs that deny were accepted, want some", denied)
	}
	s.setPassword(t, "alice", "new")
	_, quotaErr := s.EditQuota(ctx, aliceQuota, func(l auth.Limits) { l["producer_byte_rate"] = 1 })
	if err := errors.Join(quotaErr, s.CreateOp(ctx, "drain", cluster.Op{Kind: cluster.OpDrain, Node: 1})); err != nil {
		t.Error(err)
	}
	_, rev, err := s.DeleteACLs(ctx, func(auth.ACL) bool { return true })
	s.applied(t, rev, err)
	if err := deny(0); err != nil {
		t.Errorf("after the others were deleted: %v", err)
	}
}
