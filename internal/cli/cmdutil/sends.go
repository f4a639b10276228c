package cmdutil

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Sends is a hook that counts a client's requests of some kinds. The client sends a request again when
// its response is late or lost, so what the second one finds may be the first one's doing.
type Sends struct {
	Of    []kmsg.Key
	count atomic.Int32
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (s *Sends) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if slices.Contains(s.Of, kmsg.Key(key)) {
		s.count.Add(1)
	}
}

// Reset begins the count for another change.
func (s *Sends) Reset() { s.count.Store(0) }

// Any reports whether a request was sent.
func (s *Sends) Any() bool { return s.count.Load() > 0 }

// Repeated reports whether a request was sent again.
func (s *Sends) Repeated() bool { return s.count.Load() > 1 }
