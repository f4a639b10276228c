package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"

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
	respond(w, all, err)
}

type quotaRequest struct {
	User     string            `json:"user"`
	ClientID string            `json:"client_id"`
	IP       string            `json:"ip"`
	Limits   map[string]string `json:"limits"` // see clientutil.QuotaChange.Set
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
	return nil, c.asViewer(func(adm *kadm.Client, _ *kgo.Client) error { return change.Apply(ctx, adm) })
}
