package httpapi

import (
	"net/http"

	"github.com/raftsman/raftsman/internal/cluster/clientlist"
)

// clientRoutes adds the routes of Options.ClientList.
func clientRoutes(mux routes, opts Options) {
	list := func(r *http.Request) (any, error) {
		q, err := clientlist.ParseQuery(r.URL.RawQuery)
		if err != nil {
			return nil, refusal(http.StatusBadRequest, err.Error(), "the parameters are user, client_id, software, address and by")
		}
		return opts.ClientList.List(r.Context(), q), nil
	}
	disconnect := func(r *http.Request) (any, error) {
		if err := byProgram(r); err != nil {
			return nil, err
		}
		var s clientlist.Selector
		if err := body(r, &s); err != nil {
			return nil, err
		}
		closed, err := opts.ClientList.Disconnect(r.Context(), s)
		if err != nil {
			return nil, refusal(http.StatusBadRequest, err.Error(), "send at least one of user, client_id, software and address")
		}
		return closed, nil
	}
	mux.HandleFunc("GET "+clientlist.PathList, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, opts, http.StatusOK, list)
	})
	mux.HandleFunc("POST "+clientlist.PathDisconnect, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, opts, http.StatusOK, disconnect)
	})
}
