package differential

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestFranzIsToldWhatIsMissing wants errors instead of waits.
func TestFranzIsToldWhatIsMissing(t *testing.T) {
	t.Parallel()
	to := startRaftsman(t)
	newSession(t, to, "franz").topic("t", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(to.addr), kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := client.PollFetches(ctx).Err(); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Errorf("a share group: %v", err)
	}
	if _, err := kadm.NewClient(client).DescribeDelegationTokens(ctx); err == nil || !strings.Contains(err.Error(), "too old") {
		t.Errorf("delegation tokens: %v", err)
	}
}
