package dashboard

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/quota"
)

// The console reads and writes records with the node's own client, which has no quotas. So it
// charges the viewer itself.

const (
	quotaClientID = "http" // as in the records API
	maxQuotaWait  = 5 * time.Second
)

func (d *Dashboard) account(ctx context.Context, name string) quota.Account {
	return d.opts.Quotas.Account(name, new(auth.CallerOf(ctx)), quotaClientID)
}

// charge waits until the viewer's earlier requests are paid for, and then books bytes.
func (d *Dashboard) charge(ctx context.Context, name string, bytes int) error {
	account := d.account(ctx, name)
	if err := account.Wait(ctx, maxQuotaWait); err != nil {
		return err
	}
	account.Charge(float64(bytes))
	return nil
}
