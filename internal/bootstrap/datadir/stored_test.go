package datadir

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldIsStored(t *testing.T) {
	roundtrip.JSON[moving](t)
	roundtrip.JSON[link](t)
}
