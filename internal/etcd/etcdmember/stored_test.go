package etcdmember

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldIsStored(t *testing.T) {
	roundtrip.JSON[Record](t)
}
