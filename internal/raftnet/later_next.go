//go:build next

package raftnet

import (
	"encoding/binary"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// protocolVersion is the highest that this program speaks: version 2 has the
// cluster's level, a u16, behind the greeting of a hello.
const protocolVersion = 2

// appendLater tells the level only where all nodes know that it can be told.
func (h *hello) appendLater(b []byte) []byte {
	if h.level < featurelevel.Next {
		return b
	}
	return binary.BigEndian.AppendUint16(b, uint16(h.level))
}

func (h *hello) readLater(c *cursor) {
	if h.version >= 2 && len(c.b) >= 2 {
		h.level = int(c.u16())
	}
}

func (n *Net) heard(h hello) {
	if h.level > 0 {
		n.opts.Logger.Info("a peer tells the cluster's level", "node", h.from.NodeID, "class", h.class, "level", h.level)
	}
}
