package backup

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldIsStored(t *testing.T) {
	roundtrip.JSON[Manifest](t, "Manifest: GapsUnknown Corrupt Unchecked")
	roundtrip.JSON[Part](t)
}
