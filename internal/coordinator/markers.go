package coordinator

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

// marking is a transaction's marker that is not acknowledged yet.
type marking struct {
	marker partition.Marker
	done   func(error)
}

// Mark writes a transaction's marker. It does not block. done is called once, with nil when the
// groups have the transaction's offsets, or are rid of them.
func (c *Coordinator) Mark(m partition.Marker, done func(error)) {
	c.mu.Lock()
	serves := c.state == serving
	if serves {
		c.markings = append(c.markings, &marking{m, done})
		c.poke()
	}
	c.mu.Unlock()
	if !serves {
		done(kerr.NotLeaderForPartition)
	}
}

// landMarker tells the machine what the partition has made of a marker.
func (t *term) landMarker(f *flight) {
	if f.err == nil && f.ended != partition.Unchanged {
		t.m.EndTransaction(f.marking.marker.ProducerID, f.ended == partition.Committed)
	}
	f.marking.done(f.err)
	f.marking = nil
}

// refuseMarkers answers the markers of flights that the machine will not hear of.
func refuseMarkers(flights []*flight) {
	for _, f := range flights {
		if f.marking != nil {
			f.marking.done(kerr.NotLeaderForPartition)
		}
	}
}
