package budget

import (
	"context"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// allowanceDivisor makes of the limit what an owner may have created, and still use the reserve.
const allowanceDivisor = 64

// A Creator is the client for which something is stored. Its methods are called on any goroutine, until
// its request is answered.
type Creator interface {
	Identity() fair.Identity
	// SeesOwners reports whether a refusal may name other clients to it.
	SeesOwners() bool
}

// Known is a Creator that outlasts its request, or that another node has named.
type Known fair.Identity

// Identity implements Creator.
func (k Known) Identity() fair.Identity { return fair.Identity(k) }

// SeesOwners implements Creator.
func (Known) SeesOwners() bool { return false }

type creatorKey struct{}

// WithCreator returns the context of a request that may store something.
func WithCreator(ctx context.Context, c Creator) context.Context {
	return context.WithValue(ctx, creatorKey{}, c)
}

// CreatorOf returns the Creator of WithCreator, or nil.
func CreatorOf(ctx context.Context) Creator {
	c, _ := ctx.Value(creatorKey{}).(Creator)
	return c
}

// ShareBy lists the budget in a table, and gives it the reserve for owners that have created little.
// Call it before the budget is used.
func (b *Budget) ShareBy(table *fair.Table, r *fair.Resource) {
	b.creators = table.NewStored(r, func() fair.Stats {
		return fair.Stats{Size: b.available(), Used: b.used.Load(), Refusals: b.refusals.Load()}
	})
}

func (b *Budget) allowance() int64 { return b.limit.Load() / allowanceDivisor }

// Count notes n bytes for a creator, which may be nil. It is for callers that ask Fits instead of AdmitFor.
func (b *Budget) Count(c Creator, n int64) {
	if b == nil || b.creators == nil || c == nil {
		return
	}
	b.creators.Count(c.Identity(), n, b.allowance())
	if b.Fits(n) {
		b.filled.Store(b.used.Load() + n)
	}
}

// smallReserves are the 32nds of the limit by which an owner that has created little may exceed it. Its
// creations pass a flood of growth. A flood of such owners leaves room for growth and routine work.
var smallReserves = [...]int64{Creation: 6, Growth: 7, Routine: 10}

// smallCeilingLocked returns up to which use an owner that has created little is admitted.
func (b *Budget) smallCeilingLocked(p Priority, used int64) int64 {
	if p > Creation {
		start := max(b.limit.Load(), b.loaded)
		return start + start/32*smallReserves[p]
	}
	filled := min(b.filled.Load(), used)
	start := max(b.available(), b.loaded, filled)
	ceiling := start + b.limit.Load()/32*smallReserves[p]
	return min(ceiling, b.size+b.size/2) // else each restart would add another reserve
}

// largestLocked names the largest owner for a refusal, or returns "". A flood of refusals shares one search a second.
func (b *Budget) largestLocked() string {
	if b.creators == nil || time.Since(b.searched) < time.Second {
		return b.largest
	}
	b.searched = time.Now()
	b.largest = ""
	if owner, amount := b.creators.Largest(); amount > 0 {
		b.largest = fmt.Sprintf("%s, which has recently created %d bytes", owner, amount)
	}
	return b.largest
}
