package proxy

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// silenceStep is the most that one wake-up adds to a node's silence.
const silenceStep = 250 * time.Millisecond

var errSilent = fmt.Errorf("no response within %v", heartbeatLimit)

// probe asks a node something that shows whether it is there, and fails after heartbeatLimit of silence. The time
// for which the gateway itself is paused or overloaded does not count: the answer may be waiting in the socket.
func (g *Gateway) probe(ctx context.Context, l *link, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g.wg.Go(func() {
		for range heartbeatLimit / silenceStep {
			if pace.Sleep(ctx, silenceStep) != nil {
				return
			}
		}
		cancel(errSilent)
	})
	resp, err := g.ask(ctx, l, req, gatewayClient)
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return resp, err
}
