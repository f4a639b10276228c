package kafka

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

// librdkafka and the Java client repeat a request on the connection that they have, for as long as it
// lasts. So a node in a minority responds as well as it can, and closes the connection if that did not help.

// dismissAfter lets a tool finish its few requests, and paces a client that has nowhere else to go.
const dismissAfter = time.Second

// A minorityRule declares when a node in a minority dismisses the client of an API. A node that is cut off also
// dismisses the sender of any administrative change.
type minorityRule struct {
	// showsSettings is set if a response comes from the node's metadata, with no sign of its age. A node that is cut
	// off dismisses the client.
	showsSettings bool
	// unserved reports whether a response leaves the client without a leader or coordinator.
	unserved func(kmsg.Response) bool
	// redirect changes the response to a dismissed client, so that it tries another node.
	redirect func(*exchange, kmsg.Response)
	// misleads reports whether a node that is cut off must close the connection instead of sending a response.
	misleads func(kmsg.Response) bool
}

var (
	respondsAsUsual    = &minorityRule{}
	mayShowOldSettings = &minorityRule{showsSettings: true}
)

var errCannotKnow = errors.New("this node is cut off, and cannot know whether a topic exists")

func (s *services) contact() health.Contact {
	if s.opts.Contact == nil {
		return health.ContactFull
	}
	return s.opts.Contact()
}

func (s *services) aside(node int32) bool { return s.opts.Aside != nil && s.opts.Aside(node) }

// withholds reports whether a response must not be sent, because the node is cut off.
func (x *exchange) withholds(resp kmsg.Response) bool {
	misleads := x.api.minority.misleads
	if misleads == nil {
		return false
	}
	return x.conn.srv.contact() == health.ContactCutOff && misleads(resp)
}

// dismissIfUnserved closes the connection soon if another node may have a better response.
func (x *exchange) dismissIfUnserved(resp kmsg.Response) {
	contact := x.conn.srv.contact()
	if contact < health.ContactMinority || x.conn.inside {
		return
	}
	rule := x.api.minority
	unserved := rule.unserved != nil && rule.unserved(resp)
	needsMetadata := x.change != nil || rule.showsSettings
	dismissed := unserved || needsMetadata && contact == health.ContactCutOff
	if !dismissed {
		return
	}
	if rule.redirect != nil {
		rule.redirect(x, resp)
	}
	if x.conn.dismissed.CompareAndSwap(false, true) {
		time.AfterFunc(dismissAfter, x.conn.drain)
	}
}

// retriableCode replaces REQUEST_TIMED_OUT, which admin clients take as final, by a code that sends them to
// another node.
func retriableCode(code int16) int16 {
	if code == kerr.RequestTimedOut.Code {
		return kerr.NotController.Code
	}
	return code
}
