package tlsnet

import (
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// Disconnect closes the connections to and from the nodes and gateways with these principals.
func (k *Keyring) Disconnect(principals []string) {
	k.mu.Lock()
	open := slices.Collect(maps.Keys(k.certified))
	k.mu.Unlock()
	for _, c := range open {
		if id := c.peer.Identity; id.Role != auth.Client && slices.Contains(principals, id.Principal()) {
			c.raw.Close()
		}
	}
}
