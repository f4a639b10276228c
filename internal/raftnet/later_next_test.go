//go:build next

package raftnet

import (
	"bytes"
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// The level travels only when the cluster has reached it, and only between versions
// that have the field.
func TestHelloTellsTheLevel(t *testing.T) {
	for _, c := range []struct {
		version      uint16
		level, heard int
	}{{protocolVersion, featurelevel.Next, featurelevel.Next}, {protocolVersion, featurelevel.Next - 1, 0}, {protocolVersion - 1, featurelevel.Next, 0}} {
		h := hello{version: c.version, lowest: lowestVersion, from: identityOf(1), target: 2, level: c.level}
		got, err := readHello(bytes.NewReader(h.encode()))
		if err != nil || got.level != c.heard {
			t.Errorf("version %d at level %d: heard %d, %v", c.version, c.level, got.level, err)
		}
	}
}
