package httpapi

import (
	"net/http"

	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// markContact tells a client that other nodes may know more. A node that is cut off also ends the
// connection, which a load balancer would otherwise leave with it.
func markContact(h http.Header, contact func() health.Contact) {
	if contact == nil {
		return
	}
	c := contact()
	if c >= health.ContactMinority {
		h.Set(adminclient.HeaderMinority, "true")
	}
	if c == health.ContactCutOff {
		h.Set("Connection", "close")
	}
}
