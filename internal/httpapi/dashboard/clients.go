package dashboard

import (
	"context"
	"errors"
	"net/http"

	"github.com/raftsman/raftsman/internal/cluster/clientlist"
	"github.com/raftsman/raftsman/internal/security/auth"
)

var errNoClientList = unknownError{errors.New("this node does not list clients")}

func (d *Dashboard) listClients(w http.ResponseWriter, r *http.Request) {
	q, err := clientlist.ParseQuery(r.URL.RawQuery)
	switch {
	case err != nil:
		respond(w, nil, badRequest{err})
	case d.opts.ClientList == nil:
		respond(w, nil, errNoClientList)
	default:
		respond(w, d.opts.ClientList.List(r.Context(), q), nil)
	}
}

func disconnectClients(ctx context.Context, c *call, s clientlist.Selector) (any, error) {
	if err := c.authorize(auth.Alter, auth.Cluster()); err != nil {
		return nil, err
	}
	if c.d.opts.ClientList == nil {
		return nil, errNoClientList
	}
	closed, err := c.d.opts.ClientList.Disconnect(ctx, s)
	if err != nil {
		return nil, badRequest{err}
	}
	return closed, c.audit(auth.Cluster(), "disconnect "+s.String(), nil)
}
