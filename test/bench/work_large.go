package main

import (
	"cmp"
	"context"
)

// largeWindow is the bytes that largeBatches keeps outstanding.
const largeWindow = 32 << 20

// largeBatches sends batches of one large message each, as many as go through.
func largeBatches(ctx context.Context, e *env) (figures, error) {
	return e.loaded(ctx, loading{window: largeWindow / e.cfg.size, clients: e.cfg.clients})
}

// suitedTo returns the configuration with what a workload fixes.
func (cfg *config) suitedTo(w *workload) *config {
	suited := *cfg
	if w.batch > 0 {
		suited.size = w.batch
		suited.unbatched = true
		suited.fs = cmp.Or(cfg.fs, xfs)
	}
	return &suited
}
