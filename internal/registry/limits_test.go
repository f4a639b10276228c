package registry

import (
	"context"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestNoPrincipalTakesAll(t *testing.T) {
	l := newLimit(2, 3)
	var held []func()
	take := func(principal string, amount int64) error {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		release, err := l.take(ctx, principal, amount)
		if err == nil {
			held = append(held, release)
		}
		return err
	}
	expect.That(take("a", 9), take("a", 1), take("b", 2), take("b", 1)).Is(t, nil, errBusy, errBusy, nil)
	for _, release := range held {
		release()
	}
	expect.That(len(l.shares), take("c", 2), take("a", 1)).Is(t, 0, nil, nil)
}
