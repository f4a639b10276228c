package replication

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// KindUser is the first kind of message that is free for users of a Host.
const KindUser = raftnet.FirstUserKind + 16

// The messages between hosts. The binary ones are sequences of big-endian numbers.
var (
	stageCall     = peercall.NewCall(peercall.KindStage, peercall.Binary(stageRequest.encode, decodeStageRequest), peercall.Empty())
	fetchCall     = peercall.NewCall(peercall.KindFetch, fetchRequestCodec, peercall.Bytes())
	moveFetchCall = peercall.NewCall(peercall.KindMoveFetch, fetchRequestCodec, peercall.Binary(chargedPart.encode, decodeChargedPart))
	membersCall   = peercall.NewCall(peercall.KindMembers, replicaPairCodec, peercall.Binary(Confirmation.encode, decodeConfirmation))
	inquiryCall   = peercall.JSONCall[[]uint64, map[uint64]testimony](peercall.KindInquiry) // by replica id
	readersNotice = peercall.NewNotice(peercall.KindReaders, replicaPairCodec)
	orphansNotice = peercall.NewNotice(peercall.KindOrphans, peercall.Binary(orphanReports.encode, decodeOrphanReports))

	fetchRequestCodec = peercall.Binary(fetchRequest.encode, decodeFetchRequest)
	replicaPairCodec  = peercall.Binary(replicaPair.encode, decodeReplicaPair)
)

// listen handles the messages of other hosts. It is called before the network starts.
func (h *Host) listen() {
	stageCall.Handle(h.net, h.handleStage)
	fetchCall.Handle(h.net, h.handleFetch)
	moveFetchCall.Handle(h.net, h.handleMoveFetch)
	membersCall.Handle(h.net, h.handleMembers)
	inquiryCall.Handle(h.net, h.handleInquiry)
	readersNotice.Handle(h.net, h.handleReaders)
	orphansNotice.Handle(h.net, h.failover.handleReports)
}

// appendNumbers appends each number in 8 bytes.
func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, number := range numbers {
		b = binary.BigEndian.AppendUint64(b, number)
	}
	return b
}

// numberAt returns the i-th of the numbers that appendNumbers has written.
func numberAt(b []byte, i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }

func wrongLength(b []byte) error { return fmt.Errorf("wrong length: %d bytes", len(b)) }

// A replicaPair is a message from a follower to the leader of its group, with the replica ids of both.
type replicaPair struct {
	leader, follower uint64
}

func (p replicaPair) encode() []byte { return appendNumbers(nil, p.leader, p.follower) }

func decodeReplicaPair(b []byte) (replicaPair, error) {
	if len(b) != 2*8 {
		return replicaPair{}, wrongLength(b)
	}
	return replicaPair{leader: numberAt(b, 0), follower: numberAt(b, 1)}, nil
}

// A stageRequest has a follower fetch the files that a manifest names.
type stageRequest struct {
	replica  uint64   // the follower
	token    uint64   // for its fetch requests
	term     uint64   // the leader's
	end      position // of the manifest
	manifest []byte
}

const stageHeader = 5 * 8 // bytes before the manifest

func (r stageRequest) encode() []byte {
	b := make([]byte, 0, stageHeader+len(r.manifest))
	b = appendNumbers(b, r.replica, r.token, r.term, r.end.index, r.end.term)
	return append(b, r.manifest...)
}

func decodeStageRequest(b []byte) (stageRequest, error) {
	if len(b) < stageHeader {
		return stageRequest{}, wrongLength(b)
	}
	return stageRequest{
		replica:  numberAt(b, 0),
		token:    numberAt(b, 1),
		term:     numberAt(b, 2),
		end:      position{index: numberAt(b, 3), term: numberAt(b, 4)},
		manifest: b[stageHeader:],
	}, nil
}

// A fetchRequest reads part of a file from the leader.
type fetchRequest struct {
	token  uint64 // of the stageRequest
	file   int64
	offset int64
	length uint32
}

const fetchRequestSize = 3*8 + 4

func (r fetchRequest) encode() []byte {
	b := appendNumbers(nil, r.token, uint64(r.file), uint64(r.offset))
	return binary.BigEndian.AppendUint32(b, r.length)
}

func decodeFetchRequest(b []byte) (fetchRequest, error) {
	if len(b) != fetchRequestSize {
		return fetchRequest{}, wrongLength(b)
	}
	return fetchRequest{
		token:  numberAt(b, 0),
		file:   int64(numberAt(b, 1)),
		offset: int64(numberAt(b, 2)),
		length: binary.BigEndian.Uint32(b[3*8:]),
	}, nil
}

// A chargedPart is part of a file, with how many of its bytes count against the rate limit (move_credit.go).
type chargedPart struct {
	data    []byte
	charged uint32
}

// chargeLen is the size of the number that follows a chargedPart's data.
const chargeLen = 4

// encode does not copy the data if that has chargeLen bytes of spare capacity.
func (p chargedPart) encode() []byte { return binary.BigEndian.AppendUint32(p.data, p.charged) }

func decodeChargedPart(b []byte) (chargedPart, error) {
	if len(b) < chargeLen {
		return chargedPart{}, io.ErrUnexpectedEOF
	}
	dataLen := len(b) - chargeLen
	return chargedPart{data: b[:dataLen], charged: binary.BigEndian.Uint32(b[dataLen:])}, nil
}

const confirmationHeader = 4 * 8 // bytes before the members

func (c Confirmation) encode() []byte {
	b := make([]byte, 0, confirmationHeader+8*len(c.Members))
	b = appendNumbers(b, c.Term, c.Index, uint64(c.Epoch), uint64(c.Generation))
	return appendNumbers(b, c.Members...)
}

// decodeConfirmation refuses a confirmation without members.
func decodeConfirmation(b []byte) (Confirmation, error) {
	if len(b) <= confirmationHeader || len(b)%8 != 0 {
		return Confirmation{}, wrongLength(b)
	}
	c := Confirmation{
		Term:       numberAt(b, 0),
		Index:      numberAt(b, 1),
		Epoch:      int64(numberAt(b, 2)),
		Generation: int64(numberAt(b, 3)),
	}
	for member := range slices.Chunk(b[confirmationHeader:], 8) {
		c.Members = append(c.Members, binary.BigEndian.Uint64(member))
	}
	return c, nil
}

// An orphanReport goes from a leaderless replica to another replica of its group. See report.
type orphanReport struct {
	to, from         uint64 // replica ids
	term             uint64
	logTerm, logLast uint64
}

const orphanReportSize = 5 * 8

// orphanReports is a list that stays encoded, so that the thousands of reports after a node's failure are not copied.
type orphanReports []byte

func (list orphanReports) append(r orphanReport) orphanReports {
	return appendNumbers(list, r.to, r.from, r.term, r.logTerm, r.logLast)
}

func (list orphanReports) len() int { return len(list) / orphanReportSize }

func (list orphanReports) at(i int) orphanReport {
	b := list[i*orphanReportSize:]
	return orphanReport{
		to:      numberAt(b, 0),
		from:    numberAt(b, 1),
		term:    numberAt(b, 2),
		logTerm: numberAt(b, 3),
		logLast: numberAt(b, 4),
	}
}

func (list orphanReports) encode() []byte { return list }

func decodeOrphanReports(b []byte) (orphanReports, error) {
	if len(b)%orphanReportSize != 0 {
		return nil, wrongLength(b)
	}
	return b, nil
}
