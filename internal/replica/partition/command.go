package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
)

type kind uint8

const (
	kindBatches      kind = 1
	kindEpochStart   kind = 2
	kindLogStart     kind = 3
	kindReached      kind = 4
	kindExpire       kind = 5
	kindSegmentBytes kind = 6
	// kindTermBatches are batches that count only in the term in which they were
	// meant to be proposed.
	kindTermBatches kind = 7
	kindRoll        kind = 8
	kindCompact     kind = 9
	// These fill an empty partition from a backup.
	kindRefillBegin kind = 10
	kindRefill      kind = 11
	kindRefillEnd   kind = 12
	// These need level.Integrity. The first two are kindBatches with other rules for unknown
	// producers (resume.go); the others give tombstones a grace period (grace.go).
	kindOrderedBatches kind = 13
	kindResumedBatches kind = 14
	kindGracedCompact  kind = 15
	kindCompacted      kind = 16

	// kindTransactions has batches and markers, each with a step (steps.go). It needs
	// featurelevel.Transactions.
	kindTransactions kind = 17
)

// kindNames are for people.
var kindNames = [...]string{"?", "batches", "epoch start", "log start", "reached", "expire", "segment bytes", "term batches",
	"roll", "compact", "refill begin", "refill", "refill end", "ordered batches", "resumed batches", "compact with grace", "compacted",
	"transactions"}

// DescribeEntry names what the Extensions of an entry say; "" if they are none of a
// partition's.
func DescribeEntry(ext []byte) string {
	if len(ext) >= commandHead && ext[0] == shardVersion {
		return describeShardEntry(ext)
	}
	if len(ext) < commandHead || ext[0] != commandVersion {
		return ""
	}
	if _, err := decodeCommand(ext); err != nil {
		return err.Error()
	}
	if k := int(ext[1]); k < len(kindNames) {
		return kindNames[k]
	}
	return fmt.Sprintf("kind %d", ext[1])
}

const (
	commandVersion = 1
	commandHead    = 1 + 1 + 8
)

// command is the decoded Extensions of an entry.
type command struct {
	kind  kind
	time  int64    // ms since 1970, from the clock of the leader that proposed it
	arg   [2]int64 // by kind
	steps []step   // of kindTransactions
}

func args(k kind) int {
	switch k {
	case kindBatches, kindOrderedBatches, kindResumedBatches:
		return 0
	case kindReached, kindCompact, kindGracedCompact, kindCompacted, kindRefillBegin, kindRefillEnd, kindTransactions:
		return 2
	default:
		return 1
	}
}

func (c command) encode() []byte {
	n := args(c.kind)
	b := make([]byte, 0, commandHead+8*n+markerStepLen*len(c.steps))
	b = append(b, commandVersion, byte(c.kind))
	b = binary.BigEndian.AppendUint64(b, uint64(c.time))
	for _, v := range c.arg[:n] {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	for _, s := range c.steps {
		b = s.appendTo(b)
	}
	return b
}

func decodeCommand(ext []byte) (c command, err error) {
	if len(ext) < commandHead {
		return c, errors.New("entry has no command")
	}
	if ext[0] != commandVersion {
		return c, fmt.Errorf("entry has version %d, this binary supports %d: run a newer one", ext[0], commandVersion)
	}
	return decodeArguments(kind(ext[1]), int64(binary.BigEndian.Uint64(ext[2:])), ext[commandHead:])
}

func decodeArguments(k kind, time int64, rest []byte) (c command, err error) {
	c.kind, c.time = k, time
	if c.kind < kindBatches || c.kind > lastKind {
		return c, fmt.Errorf("entry has kind %d, which this binary does not support: run a newer one", c.kind)
	}
	n := args(c.kind)
	if c.kind == kindTransactions && len(rest) > 8*n {
		if c.steps, err = decodeSteps(rest[8*n:]); err != nil {
			return c, err
		}
		rest = rest[:8*n]
	}
	if len(rest) != 8*n {
		return c, fmt.Errorf("entry of kind %d has %d bytes of arguments, want %d", c.kind, len(rest), 8*n)
	}
	for i := range n {
		c.arg[i] = int64(binary.BigEndian.Uint64(rest[8*i:]))
	}
	return c, nil
}
