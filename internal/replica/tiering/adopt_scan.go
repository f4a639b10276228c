package tiering

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
)

const (
	scanChunksAtOnce = 8
	// maxAdoptedProducers bounds the size of a plan.
	maxAdoptedProducers = 10_000
)

// scan downloads a chain, and returns the uploads before the first corrupt one, or none if the store fails.
// It adds their leader epochs and producers to the plan, and the transactions that have no marker in them.
func (a adopter) scan(ctx context.Context, plan *partition.Adoption, chain []*upload, now int64) ([]*upload, error) {
	epochs, epoch, open := slices.Clone(a.Epochs), a.EpochAt(a.Next), make(map[int64]txnstate.Open)
	seen := producers.New() // with offsets as times, so that the newest stay
	for i, u := range chain {
		err := a.eachBatch(ctx, u.candidate, func(b record.Batch) {
			if b.LastOffset() >= a.Next && b.LeaderEpoch() > epoch {
				epoch = b.LeaderEpoch()
				epochs = append(epochs, remote.Epoch{Epoch: epoch, Start: max(b.BaseOffset(), a.Next)})
			}
			id := b.ProducerID()
			if id >= 0 && !b.Control() && b.BaseSequence() >= 0 && b.BaseOffset() >= a.Next {
				seen.Store(producers.BatchOf(b), b.BaseOffset(), b.BaseOffset())
			}
			if _, known := open[id]; b.Control() {
				delete(open, id)
			} else if b.Transactional() && !known {
				open[id] = txnstate.Open{Transaction: txnstate.Transaction{ProducerID: id, Epoch: b.ProducerEpoch()}, First: b.BaseOffset()}
			}
		})
		if isLost(err) {
			return chain[:i], fmt.Errorf("%w (%w)", a.hole(u.Base, u.Next), err)
		} else if err != nil {
			return nil, fmt.Errorf("download the records to verify them: %w", err)
		}
		seen.Expire(seen.Cutoff(maxAdoptedProducers), func(int64) bool { return false })
		plan.Producers = seen.Snapshot()
		for i := range plan.Producers {
			plan.Producers[i].Time = now
		}
		plan.History.Epochs, plan.Unmarked = epochs, txnstate.MarkersFrom(u.index.Aborted, u.Next)
		committed := maps.Clone(open) // only decided transactions are uploaded
		for _, aborted := range plan.Unmarked {
			delete(committed, aborted.ProducerID)
		}
		plan.Committed = slices.SortedFunc(maps.Values(committed), func(a, b txnstate.Open) int { return cmp.Compare(a.First, b.First) })
	}
	return chain, nil
}

// eachBatch visits the verified batches of an upload in order.
func (o objects) eachBatch(ctx context.Context, c *candidate, visit func(record.Batch)) error {
	for chunks := range slices.Chunk(c.index.Chunks, scanChunksAtOnce) {
		var reads errgroup.Group
		batches := make([][]record.Batch, len(chunks))
		for i, chunk := range chunks {
			reads.Go(func() (err error) {
				batches[i], err = o.batchesAt(ctx, c, chunk.Next-1)
				return err
			})
		}
		if err := reads.Wait(); err != nil {
			return err
		}
		for _, b := range slices.Concat(batches...) {
			visit(b)
		}
	}
	return nil
}
