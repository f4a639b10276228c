//go:build simulation

package simulation

import (
	"fmt"
	"math/rand/v2"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture"
)

func (c *cluster) machines() (all []torture.Machine) {
	for _, m := range c.nodes {
		if m.runs != nil {
			all = append(all, m)
		}
	}
	return all
}

func (m *member) String() string { return fmt.Sprint("node ", m.at) }

// Halt implements torture.Machine.
func (m *member) Halt(hard bool, rnd *rand.Rand) error {
	if err := m.ended(); err != nil {
		return err
	}
	if !hard {
		return m.stopOrKill(rnd)
	}
	m.powerOff(rnd)
	m.bury()
	return nil
}

// Start implements torture.Machine.
func (m *member) Start() error { return m.revive() }

// Snapshot implements torture.Machine. The copy is what a power loss would leave.
func (m *member) Snapshot(rnd *rand.Rand) (torture.Snapshot, error) {
	return snapshot{m, m.disk.Image(rnd)}, nil
}

type snapshot struct {
	of   *member
	disk *vfs.Mem
}

func (s snapshot) Restore() error {
	s.of.disk = s.disk
	return nil
}

func (snapshot) Discard() error { return nil }
