package record

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldOfAMarkerIsStored(t *testing.T) {
	roundtrip.Check(t, func(m *Marker) (Marker, error) {
		loaded, ok := m.Batch(1000).Marker()
		if !ok {
			return loaded, errors.New("the batch is no marker")
		}
		return loaded, nil
	})
}
