package cluster_test

import (
	"context"
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

// No step waits for the view, because a protection must hold as soon as etcd has it.
func TestProtectionHoldsAtOnce(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), made(t, testetcd.Start(t).Client(t), "")
	s.sees(t, "the level", func(v *cluster.View) bool { return v.Level.Level == featurelevel.Known })
	names := []cluster.TopicName{{Name: "kept"}, {Name: "other"}}
	for _, n := range names {
		expect.That(s.CreateTopic(ctx, n.Name, 1, 1, nil)).Is(t, expect.Any, nil)
	}
	deletes := func(enable string, want ...error) {
		t.Helper()
		_, err := s.EditBrokerConfig(ctx, 0, func(map[string]string) (map[string]string, error) {
			return map[string]string{config.DeleteTopicEnable: enable}, nil
		})
		expect.NoError(t, err)
		previewed := s.CheckDeleteTopics(ctx, names)
		deleted, _ := s.DeleteTopics(ctx, names)
		for i, n := range names {
			if !errors.Is(previewed[i], want[i]) || !errors.Is(deleted[i], want[i]) {
				t.Errorf("%s with %s: the preview has %v and the deletion %v, want %v", n.Name, enable, previewed[i], deleted[i], want[i])
			}
		}
	}
	expect.NoError(t, s.AlterTopicConfig(ctx, "kept", func(set map[string]string) error {
		set[config.DeletionProtection] = "true"
		return nil
	}))
	expect.That(config.Protected(s.CurrentTopic(ctx, "kept").Config)).Is(t, true)
	deletes("false", cluster.ErrDeletionDisabled, cluster.ErrDeletionDisabled)
	deletes("never", cluster.ErrDeletionDisabled, cluster.ErrDeletionDisabled)
	deletes("true", cluster.ErrProtected, nil)

	s.sees(t, "the protection", func(v *cluster.View) bool { return config.Protected(v.Topics.Get("kept").Config) })
	late, cancel := context.WithCancel(ctx)
	cancel()
	expect.That(config.Protected(s.CurrentTopic(late, "kept").Config)).Is(t, true)
}

func TestMirrorsProtectOnlyAtItsLevel(t *testing.T) {
	for level, want := range map[int]error{featurelevel.Protection - 1: cluster.ErrInvalidMirror, featurelevel.Protection: nil} {
		v := cluster.View{Level: cluster.Level{Level: level}}
		if err := v.CanConfigure(map[string]string{config.DeletionProtection: "true"}); !errors.Is(err, want) {
			t.Errorf("level %d: %v, want %v", level, err, want)
		}
	}
}
