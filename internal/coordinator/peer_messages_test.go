package coordinator

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckNotice(golden, sessionsNotice)
	peertest.CheckNotice(golden, shareRequestNotice, "shareItem: of")
	peertest.CheckNotice(golden, shareResponseNotice)
}
