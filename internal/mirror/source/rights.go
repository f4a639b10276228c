package source

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
)

// CheckRead fails if the mirror's user may describe a selected topic, but not read it.
func CheckRead(ctx context.Context, client *kgo.Client, m cluster.Mirror) error {
	resp, err := (&kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}).RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("read the source's metadata: %w", err)
	}
	for _, t := range resp.Topics {
		if ops := t.AuthorizedOperations; t.Topic != nil && m.Matches(*t.Topic) && ops > 0 && ops&(1<<kmsg.ACLOperationRead) == 0 {
			return fmt.Errorf("grant the mirror's user Read on topic %s", *t.Topic)
		}
	}
	return nil
}
