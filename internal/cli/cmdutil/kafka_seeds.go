package cmdutil

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/kafka"
)

// reachMajority is Client.Ping that also keeps a client away from those of its seeds that are cut off from
// the cluster. If all that respond are in a minority, the client uses them.
func reachMajority(ctx context.Context, client *kgo.Client, seeds []string) error {
	if len(seeds) == 1 {
		return client.Ping(ctx)
	}
	var better []string
	search := ctx
	var failure error
	for i, seed := range client.SeedBrokers() {
		resp, err := kafka.ContactRequest().RequestWith(search, seed)
		if failure = err; err != nil {
			continue
		}
		contact := kafka.ContactOf(resp)
		if contact == health.ContactPartial { // any other seed could be the missing node
			better = []string{seeds[i]}
			for _, b := range resp.Brokers {
				better = append(better, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
			}
		} else if better == nil || contact == health.ContactFull {
			better = slices.Concat(seeds[i:], seeds[:i])
		}
		if contact < health.ContactMinority {
			break
		}
		var cancel context.CancelFunc
		search, cancel = context.WithTimeout(search, nextTimeout) // dead seeds must leave time for this one
		defer cancel()
	}
	if better == nil {
		return failure
	}
	if !slices.Equal(better, seeds) {
		if err := client.UpdateSeedBrokers(better...); err != nil {
			return err
		}
	}
	return client.Ping(ctx)
}
