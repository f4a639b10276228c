package quota

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/base/units"
)

// ErrExceeded refuses a client that would have to wait too long.
var ErrExceeded = errors.New("quota exceeded")

// Wait returns once the account has no debt. If that would take longer than limit, it returns
// ErrExceeded at once.
func (a Account) Wait(ctx context.Context, limit time.Duration) error {
	for debt := a.Charge(0); debt > 0; debt = a.Charge(0) {
		if limit -= debt; limit < 0 {
			return fmt.Errorf("%w: %s allows the next request in %v", ErrExceeded, a.key.quota, units.Span(debt))
		}
		if err := pace.Sleep(ctx, debt); err != nil {
			return err
		}
	}
	return nil
}

// AdmitConnection charges for a new connection, and returns how long to delay it. As Kafka does,
// it refuses an address that is more than a second in debt.
func (l *Limiter) AdmitConnection(host netip.Addr) (time.Duration, error) {
	account := l.Connections(host)
	if account.Charge(0) > time.Second {
		return 0, ErrExceeded
	}
	return account.Charge(1), nil
}
