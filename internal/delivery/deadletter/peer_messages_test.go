package deadletter

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckCall(golden, routeCall)
	request, _ := peertest.CheckCall(golden, lettersCall)
	expect.That(request.partition.TopicID, request.partition.Index, string(request.batch)).Is(t, "id", 3, "batch")
}
