package integrity

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckCall(golden, verifyCall, "ValuesRequest: Aborted")
	peertest.CheckCall(golden, segmentCall)
	peertest.CheckCall(golden, repairCall)
	peertest.CheckNotice(golden, corruptNotice)
	peertest.CheckCall(golden, probeCall)
	peertest.CheckCall(golden, uploadCall)
	peertest.CheckCall(golden, copiesCall)
}
