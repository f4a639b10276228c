package transactions

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckNotice(golden, requestNotice)
	peertest.CheckNotice(golden, responseNotice)
}
