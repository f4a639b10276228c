package differential

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestFranzIsToldWhatIsMissing wants errors instead of waits.
func TestFranzIsToldWhatIsMissing(t *testing.T) {
	t.Parallel()
	to := startRaftsman(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(to.addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := kadm.NewClient(client).DescribeDelegationTokens(ctx); !errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
		t.Errorf("delegation tokens: %v", err)
	}
}
