package backend

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// fault is a Kafka error with a message of its own for the client.
type fault struct {
	code *kerr.Error
	msg  string
}

func (f *fault) Error() string { return f.msg }
func (f *fault) Unwrap() error { return f.code }

// Errorf makes an error with a Kafka code and a message that the client gets
// where the protocol has a field for it.
func Errorf(code *kerr.Error, format string, args ...any) error {
	return &fault{code, fmt.Sprintf(format, args...)}
}

// ErrUnknownProducer asks an idempotent producer to send its unacknowledged batches again,
// in order. All clients do that for this code; UNKNOWN_PRODUCER_ID is fatal to several.
var ErrUnknownProducer = Errorf(kerr.NotEnoughReplicas, "%s", UnknownProducerMessage)

// UnknownProducerMessage is the message of ErrUnknownProducer in a response.
const UnknownProducerMessage = "the partition has no earlier batch of this producer: send again, from the oldest batch that is not acknowledged"
