package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// An auditor writes what a request has changed to the audit log, once its response is known.
type auditor struct {
	request kmsg.Request // a nil pointer of the type that the functions take, by which a test finds a wrong one
	// isChange reports whether a request is an administrative change. Only those are recorded.
	isChange func(kmsg.Request) bool
	record   func(*exchange, kmsg.Request, kmsg.Response)
}

// notAudited is for an API whose requests are no administrative changes, or whose handler records the rare one itself.
var notAudited = &auditor{isChange: func(kmsg.Request) bool { return false }}

// audited makes an auditor for an API that only administrators use.
func audited[Q kmsg.Request, P kmsg.Response](record func(*exchange, Q, P)) *auditor {
	return auditedIf(func(Q) bool { return true }, record)
}

// auditedIf makes an auditor for an API that applications also use, all the time.
func auditedIf[Q kmsg.Request, P kmsg.Response](isChange func(Q) bool, record func(*exchange, Q, P)) *auditor {
	var request Q
	return &auditor{
		request:  request,
		isChange: func(req kmsg.Request) bool { return isChange(req.(Q)) },
		record:   func(x *exchange, req kmsg.Request, resp kmsg.Response) { record(x, req.(Q), resp.(P)) },
	}
}

// auditf records one change, with the error code that the response has for it.
func (x *exchange) auditf(r auth.Resource, code int16, format string, args ...any) {
	x.auditChange(r, fmt.Sprintf(format, args...), kerr.ErrorForCode(code))
}

// auditChange records one change and its outcome. It skips a denial, which the gate has already recorded.
func (x *exchange) auditChange(r auth.Resource, detail string, err error) {
	denied := errors.Is(err, deniedCode(r.Type)) || errors.Is(err, kerr.ClusterAuthorizationFailed)
	if denied {
		return
	}
	x.conn.srv.opts.Gate.Changed(x.caller, x.api.name, r.String(), detail, err)
}
