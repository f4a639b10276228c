package source

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
)

const (
	brokerTimeout = 2 * time.Second
	// refusalPause keeps denials out of the source's log. A mirror works without the permission.
	refusalPause = 10 * time.Minute
)

var compared = config.NamesOf(config.BrokerRows(func(d *config.Def) bool { return d.Mirror == config.Compared }))

// Brokers remembers the source's broker settings that protect data. It is not safe for concurrent use.
type Brokers struct {
	Values    map[string]string // the last known ones; it is replaced, and never changed
	refusedAt time.Time
}

// Read renews the values, or keeps them after a failure.
func (b *Brokers) Read(ctx context.Context, client *kgo.Client, c Cluster) {
	if time.Since(b.refusedAt) < refusalPause {
		return
	}
	ctx, cancel := dial.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	broker := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeBroker, Name: c.broker}
	entries, err := broker.Describe(ctx, client, compared)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		b.refusedAt = time.Now()
	}
	if err != nil {
		return
	}
	b.Values = map[string]string{}
	for _, e := range entries {
		if e.Value != nil {
			b.Values[e.Name] = *e.Value
		}
	}
}
