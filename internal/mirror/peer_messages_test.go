package mirror

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckCall(golden, progressCall)
	peertest.CheckCall(golden, observeCall, "Mirror: ModRevision")
	peertest.CheckCall(golden, recopyCall)
}
