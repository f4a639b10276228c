package partition

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/share"
)

// DescribeEntry names the kind of an entry by its Extensions. It returns "" if neither a Solo nor a
// Shard wrote them.
func DescribeEntry(ext []byte) string {
	if len(ext) >= commandHead && ext[0] == shardVersion {
		return describeShardEntry(ext)
	}
	if len(ext) < commandHead || ext[0] != commandVersion {
		return ""
	}
	c, err := decodeCommand(ext)
	if err != nil {
		return err.Error()
	}
	return c.describe()
}

func (c command) describe() string {
	if c.kind == kindShares {
		return kinds[c.kind].name + ": " + share.DescribeChanges(c.payload)
	}
	if c.kind == kindRemote || c.kind == kindMirror {
		return kinds[c.kind].name + " " + string(c.payload)
	}
	return kinds[c.kind].name
}

const (
	commandVersion = 1
	commandHead    = 1 + 1 + 8
)

// command is one change to a partition, as a raft entry carries it.
type command struct {
	kind    kind
	time    int64    // ms since 1970, from the clock of the leader that proposed it
	arg     [2]int64 // the arguments, which kinds.go lists for each kind
	steps   []step   // one step per write; kindTransactions only
	payload []byte   // of a kind with hasPayload
}

func (c command) encode() []byte {
	n := kinds[c.kind].args
	b := make([]byte, 0, commandHead+8*n+markerStepLen*len(c.steps))
	b = append(b, commandVersion, byte(c.kind))
	b = binary.BigEndian.AppendUint64(b, uint64(c.time))
	for _, v := range c.arg[:n] {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	for _, s := range c.steps {
		b = s.appendTo(b)
	}
	return append(b, c.payload...)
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
	if c.kind < kindBatches || int(c.kind) >= len(kinds) {
		return c, fmt.Errorf("entry has kind %d, which this binary does not support: run a newer one", c.kind)
	}
	n := kinds[c.kind].args
	if kinds[k].flags&hasSteps != 0 && len(rest) > 8*n {
		if c.steps, err = decodeSteps(rest[8*n:]); err != nil {
			return c, err
		}
		rest = rest[:8*n]
	}
	if kinds[k].flags&hasPayload != 0 && len(rest) > 8*n {
		rest, c.payload = rest[:8*n], rest[8*n:]
	}
	if len(rest) != 8*n {
		return c, fmt.Errorf("entry of kind %d has %d bytes of arguments, want %d", c.kind, len(rest), 8*n)
	}
	for i := range n {
		c.arg[i] = int64(binary.BigEndian.Uint64(rest[8*i:]))
	}
	return c, nil
}
