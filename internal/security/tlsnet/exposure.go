package tlsnet

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/raftsman/raftsman/internal/base/dial"
)

// Exposure decides whether a node or a gateway may listen beyond loopback.
type Exposure struct {
	Secured     bool
	Plaintext   bool   // --allow-plaintext, which opens the ports of a secured process
	Insecure    bool   // --insecure
	HowToSecure string // for the refusal, such as "with --secure"
}

// Refusal says what to do before other machines may reach the process. It is nil if they may.
func (e Exposure) Refusal() error {
	switch {
	case e.Insecure || e.Secured && !e.Plaintext:
		return nil
	case e.Secured:
		return errors.New("with --allow-plaintext, other machines could connect without TLS or a login; " +
			"either remove --allow-plaintext, or accept that with --insecure")
	}
	return fmt.Errorf("security is off, so anybody on the network could read and delete everything; "+
		"either turn it on %s, or accept that with --insecure", e.HowToSecure)
}

// Check returns the Refusal for a listener's HOST:PORT beyond loopback. It leaves a malformed address to the caller.
func (e Exposure) Check(ctx context.Context, addr string) error {
	refusal := e.Refusal()
	host, _, err := net.SplitHostPort(addr)
	if refusal == nil || err != nil || dial.IsLoopback(ctx, host) {
		return nil
	}
	return refusal
}
