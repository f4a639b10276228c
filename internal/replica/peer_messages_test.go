package replica

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckNotice(golden, holdsNotice)
	peertest.CheckNotice(golden, recoveredNotice)
	peertest.CheckCall(golden, HeldCall)
	peertest.CheckCall(golden, deletionCall)
}
