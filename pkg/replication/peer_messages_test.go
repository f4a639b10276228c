package replication

import (
	"bytes"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

func TestPeerMessagesKeepTheirBytes(t *testing.T) {
	golden := peertest.ReadGolden(t)
	peertest.CheckCall(golden, inquiryCall)

	stage, _ := peertest.CheckCall(golden, stageCall)
	equal(t, stage, stageRequest{replica: 1, token: 2, term: 3, end: position{index: 4, term: 5}, manifest: []byte("manifest")})

	wantFetch := fetchRequest{token: 1, file: 2, offset: 3, length: 4}
	equal(t, tuple(peertest.CheckCall(golden, fetchCall)), tuple(wantFetch, []byte("part")))
	equal(t, tuple(peertest.CheckCall(golden, moveFetchCall)), tuple(wantFetch, chargedPart{data: []byte("part"), charged: 4}))

	pair, confirmation := peertest.CheckCall(golden, membersCall)
	equal(t, pair, replicaPair{leader: 11, follower: 20})
	equal(t, confirmation, Confirmation{Term: 1, Index: 2, Epoch: 3, Generation: 4, Members: []uint64{5, 6}})
	equal(t, peertest.CheckNotice(golden, readersNotice), replicaPair{leader: 10, follower: 20})

	wantReport := orphanReport{to: 20, from: 10, term: 9, logTerm: 2, logLast: 3}
	reports := peertest.CheckNotice(golden, orphansNotice)
	equal(t, reports, orphanReports(nil).append(wantReport))
	equal(t, reports.append(wantReport).at(1), wantReport)
}

// A payload that a binary decoder accepts encodes to the same bytes.
func FuzzPeerMessages(f *testing.F) {
	for _, size := range []int{0, 3, 16, 28, 32, 40, 41} {
		f.Add(bytes.Repeat([]byte{0xfe}, size))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		reencodes(t, payload, decodeStageRequest)
		reencodes(t, payload, decodeFetchRequest)
		reencodes(t, payload, decodeChargedPart)
		reencodes(t, payload, decodeReplicaPair)
		reencodes(t, payload, decodeConfirmation)
		reencodes(t, payload, decodeOrphanReports)
	})
}

func reencodes[T interface{ encode() []byte }](t *testing.T, payload []byte, decode func([]byte) (T, error)) {
	t.Helper()
	value, err := decode(bytes.Clone(payload))
	if err == nil && !bytes.Equal(value.encode(), payload) {
		t.Errorf("%T: %x becomes %x", value, payload, value.encode())
	}
}
