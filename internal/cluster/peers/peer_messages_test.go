package peers

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckNotice(golden, leadersNotice)
	peertest.CheckCall(golden, echoCall)
	peertest.CheckNotice(golden, addressNotice, "Node: Lease ModRevision")
	peertest.CheckCall(golden, whoLeadsCall)
	peertest.CheckNotice(golden, digestNotice)
	peertest.CheckNotice(golden, resendNotice)
	peertest.CheckCall(golden, revisionCall)
}
