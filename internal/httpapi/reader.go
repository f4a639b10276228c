package httpapi

import (
	"context"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ReaderOf returns the caller in ctx as a reader of findings.
func ReaderOf(ctx context.Context, gate *access.Gate) *health.Reader {
	return health.NewReader(gate, auth.CallerOf(ctx))
}

// OpReaderOf is ReaderOf for operations. A caller who may start and cancel them needs their real ids.
func OpReaderOf(ctx context.Context, gate *access.Gate) *health.Reader {
	if gate.Granted(new(auth.CallerOf(ctx)), auth.Alter, auth.Cluster()) {
		return nil
	}
	return ReaderOf(ctx, gate)
}
