package broker

import (
	"context"
	"sync"
	"uuid"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

// confirmAtOnce bounds the partitions whose followers are asked at a time.
const confirmAtOnce = 256

// HoldCompaction implements backend.Transactions.
func (b *Broker) HoldCompaction(ctx context.Context, h txn.CompactionHold) (led []txn.Leadership) {
	var mu sync.Mutex
	var confirming errgroup.Group
	confirming.SetLimit(confirmAtOnce)
	seen := make(map[txn.PartitionID]bool)
	for _, id := range h.Partitions {
		p, here := b.Replicas.Get(peers.PartitionID{TopicID: uuid.UUID(id.TopicID).String(), Index: id.Index})
		if !here || seen[id] || ctx.Err() != nil {
			continue
		}
		seen[id] = true
		o, leads := p.Offsets()
		decided := p.Compactor().Hold(h.Token, h.Lease)
		if !leads {
			continue
		}
		confirming.Go(func() error {
			if p.VerifyTerm(uint64(o.Epoch)) == nil {
				mu.Lock()
				defer mu.Unlock()
				led = append(led, txn.Leadership{PartitionID: id, Epoch: o.Epoch, Compactions: decided})
			}
			return nil
		})
	}
	_ = confirming.Wait() // a partition without a confirmation is left out
	return led
}
