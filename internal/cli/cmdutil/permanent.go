package cmdutil

import (
	"crypto/tls"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/client/clientutil"
)

// KafkaCode returns the Kafka error in an error, or nil.
func KafkaCode(err error) *kerr.Error {
	code, _ := errors.AsType[*kerr.Error](clientutil.FirstShardError(err))
	return code
}

// passing are errors that Kafka's clients do not retry, but that end by themselves.
var passing = []*kerr.Error{kerr.UnknownServerError, kerr.BrokerNotAvailable, kerr.RebalanceInProgress, kerr.ReassignmentInProgress,
	kerr.ConcurrentTransactions, kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.IllegalGeneration, kerr.UnknownMemberID}

// Permanent reports whether the cluster has refused a request, so that a retry will not help.
func Permanent(err error) bool {
	if code := KafkaCode(err); code != nil {
		return !code.Retriable && !slices.Contains(passing, code)
	}
	return IsRefusal(err) || errors.As(err, new(*tls.CertificateVerificationError))
}
