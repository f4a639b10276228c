package check

import (
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// Requests are the calls of clients that retry as applications do: each history.Request, and each
// record of an idempotent producer.
type Requests struct {
	Made int64 `json:"made"`
	// Failed returned an error after all retries. Operations of the other clients count too if
	// they met an error that no client retries.
	Failed  int64   `json:"failed"`
	Slowest float64 `json:"slowest_seconds"`
}

// refusals are in the errors of a login, an ACL or a certificate. The load has all the rights that
// it needs, so no fault excuses one.
var refusals = []string{"AUTHORIZATION_FAILED", "SASL_AUTHENTICATION_FAILED", "ILLEGAL_SASL_STATE", "UNSUPPORTED_SASL_MECHANISM", "x509:"}

// beginRequests starts the count at a history's first request, and notes faults.
func (c *Checker) beginRequests(op *pending) {
	c.faulted = c.faulted || op.Op == history.Fault
	if op.Op == history.Request && c.report.Requests == nil {
		c.report.Requests = new(Requests)
	}
}

// endRequest judges the end of any operation. A failure is a violation until the first fault.
func (c *Checker) endRequest(op *pending, e history.Event) {
	count := c.report.Requests
	if count == nil || op.Client == "" || op.Op == history.Access {
		return
	}
	refused := e.Is != history.OK && slices.ContainsFunc(refusals, func(word string) bool { return strings.Contains(e.Text, word) })
	if !refused && op.Op != history.Request && (op.Op != history.Produce || !op.Once) {
		return
	}
	count.Made++
	count.Slowest = max(count.Slowest, float64(e.T-op.T)/1e9)
	if e.Is == history.OK {
		return
	}
	count.Failed++
	switch what := strings.TrimSpace(op.Text + " failed"); {
	case refused:
		c.violate("refused", op, e.T, -1, "%s although the client has the right: %s", what, e.Text)
	case !c.faulted:
		c.violate("failed-request", op, e.T, -1, "%s after the client's retries, without any fault: %s", what, e.Text)
	}
}
