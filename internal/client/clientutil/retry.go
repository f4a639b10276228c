package clientutil

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// electionWait is how long new attempts begin. It leaves a command time for the rest of its work.
	electionWait = 7500 * time.Millisecond
	retryPause   = 100 * time.Millisecond
)

// Retriable reports whether there is an error that another attempt may not meet. It names the errors that last,
// because franz-go reports a lost connection in many ways, and exports few of them.
func Retriable(err error) bool {
	err = FirstShardError(err)
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable
	}
	return err != nil && !errors.Is(err, kgo.ErrClientClosed) && !errors.As(err, new(*tls.CertificateVerificationError))
}

// AwaitCoordinator repeats a request to a coordinator for some seconds while its error is Retriable, and returns
// the last error. During an election, a node holds FindCoordinator for longer than a command's client waits, and
// franz-go does not repeat that request.
func AwaitCoordinator(ctx context.Context, request func() error) error {
	for began := time.Now(); ; {
		err := FirstShardError(request())
		if !Retriable(err) || lacksAPI(err) || time.Since(began) > electionWait || pace.Sleep(ctx, retryPause) != nil {
			return err
		}
	}
}
