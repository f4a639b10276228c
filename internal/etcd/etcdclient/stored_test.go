package etcdclient

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldIsStored(t *testing.T) {
	roundtrip.JSON[namedEndpoints](t)
}
