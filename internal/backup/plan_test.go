package backup

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

// TestCompactedByDefault: a topic is compacted whoever has said so.
func TestCompactedByDefault(t *testing.T) {
	policy := "compact"
	topic := Topic{Config: changed(kadm.ResourceConfig{Configs: []kadm.Config{
		{Key: "cleanup.policy", Value: &policy, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		{Key: "retention.ms", Value: &policy, Source: kmsg.ConfigSourceDefaultConfig},
	}})}
	if !topic.Compacted() || len(topic.Config) != 1 {
		t.Errorf("it has %v", topic.Config)
	}
}

// TestBackupWhileRestoring: a backup leaves out what is half restored.
func TestBackupWhileRestoring(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := testcluster.Start(t, 1, nil)
	client := c.Client(kgo.MetadataMinAge(10 * time.Second)) // which keeps what it was told, as by default for 5 s
	for _, topic := range []string{"orders", "audit"} {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	committed := make(kadm.Offsets)
	for _, topic := range []string{"orders", "audit"} {
		committed.Add(kadm.Offset{Topic: topic, At: 1})
	}
	if err := kadm.NewClient(client).CommitAllOffsets(ctx, "billing", committed); err != nil {
		t.Fatal(err)
	}
	inner, err := Open(t.TempDir(), PlaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	place := &watched{Place: inner}
	m, err := Create(ctx, place, client, CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	restore := func() error {
		_, err := Restore(ctx, place, m, client, caller(c), RestoreOptions{Topics: []string{"orders"}, Rename: map[string]string{"orders": "again"}})
		return err
	}
	place.setFail(fails(3)) // after the check for losses, when the partition is closed
	if err := restore(); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	place.setFail(nil)
	if _, err := Create(ctx, place, client, CreateOptions{Topics: []string{"again"}}); err == nil || !strings.Contains(err.Error(), "being restored (again)") {
		t.Errorf("a backup of nothing else: %v", err)
	}
	half, err := Create(ctx, place, client, CreateOptions{})
	if err != nil || len(half.Topics) != 2 || !slices.Equal(half.LeftOut, []string{"again"}) || len(half.Groups) != 1 || len(half.Groups[0].Offsets) != 2 {
		t.Errorf("while it is restored: %+v, %v", half, err)
	}
	if err := restore(); err != nil {
		t.Fatal(err)
	}
	if whole, err := Create(ctx, place, client, CreateOptions{}); err != nil || len(whole.Topics) != 3 || len(whole.LeftOut) != 0 {
		t.Errorf("when it is restored: %+v, %v", whole, err)
	}
}
