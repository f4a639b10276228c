package dashboard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
)

func (d *Dashboard) quotas(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), askTimeout)
	defer cancel()
	var all []clientutil.Quota
	err := d.call(r).asViewer(func(adm *kadm.Client, _ *kgo.Client) (err error) {
		all, err = clientutil.ListQuotas(ctx, adm)
		return err
	})
	d.respondRead(w, all, err)
}

type quotaRequest struct {
	User     string            `json:"user"`
	ClientID string            `json:"client_id"`
	IP       string            `json:"ip"`
	Limits   map[string]string `json:"limits"` // see clientutil.QuotaChange.Set
	// Seen has the values that the dialog showed of some limits. Null is a limit that was not set.
	Seen map[string]*float64 `json:"seen"`
}

func (in quotaRequest) checkSeen(ctx context.Context, adm *kadm.Client, change *clientutil.QuotaChange) error {
	if len(in.Seen) == 0 {
		return nil
	}
	limits, err := change.Current(ctx, adm)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(in.Seen)) {
		seen := in.Seen[name]
		value, set := limits[name]
		switch {
		case !set && seen != nil:
			return changedf("%.100s was removed meanwhile: close this dialog, and look at the quota again", name)
		case set && (seen == nil || *seen != value):
			return changedf("%s is already set to %s: close this dialog, and edit the quota in the list", name, strconv.FormatFloat(value, 'f', -1, 64))
		}
	}
	return nil
}

func setQuota(ctx context.Context, c *call, in quotaRequest) (any, error) {
	change, err := clientutil.NewQuotaChange(in.User, in.ClientID, in.IP)
	if err != nil {
		return nil, badRequest{err}
	}
	for name, value := range in.Limits {
		if err := change.Set(name, value); err != nil {
			return nil, badRequest{fmt.Errorf("%.100s %.100q: %w", name, value, err)}
		}
	}
	if change.Empty() {
		return nil, badRequest{errors.New("fill in at least one limit")}
	}
	if err := change.Check(); err != nil {
		return nil, badRequest{err}
	}
	return nil, c.asViewer(func(adm *kadm.Client, _ *kgo.Client) error {
		if err := in.checkSeen(ctx, adm, change); err != nil {
			return err
		}
		return change.Apply(ctx, adm)
	})
}
