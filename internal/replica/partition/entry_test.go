package partition

import (
	"math"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

func TestEntriesAreDescribed(t *testing.T) {
	f := func(ext []byte, text string, slots ...uint32) {
		t.Helper()
		got, _ := EntrySlots(ext)
		expect{t}.prints(text, slots)(DescribeEntry(ext), got)
	}
	roll, mirror := command{kind: kindRoll}.encode(), command{kind: kindMirror, payload: []byte("{}")}.encode()
	f(nil, "")
	f([]byte("of another program"), "")
	f(command{kind: kindBatches}.encode(), "batches")
	f(remoteCommand(remote.Change{Discard: true}).encode(), `tiered storage {"discard":true}`)
	f(command{kind: kindShares, payload: share.Change{Op: share.Reset}.Append(nil)}.encode(), `share groups: reset group "": epoch 0/0, start 0`)
	f(shardHead(shardEpochStart, 0, 0), "epoch start")
	f(encodeReached(0, 1, 2), "reached")
	f(encodeAdditions(0, []Addition{{Identity: identityOf(math.MaxUint32)}}), "add partitions: 1", math.MaxUint32)
	f(encodeSeal(0, Split{Into: 7, Partitions: []Identity{identityOf(3)}}), "seal partitions for shard 7: 1", 3)
	f(encodeItems(0, []item{{p: &Partition{slot: 5}, command: roll}, {p: &Partition{slot: 2}, command: mirror}, {p: &Partition{slot: 5}, command: roll}}), "items: 3; slot 2: mirror {}", 2, 5)
}

func TestMalformedEntriesAreRefused(t *testing.T) {
	one := func(slot uint32, command []byte) item { return item{p: &Partition{slot: slot}, command: command} }
	with := func(ext []byte, at int, b byte) []byte { return slices.Replace(slices.Clone(ext), at, at+1, b) }
	roll, reached := command{kind: kindRoll}.encode(), encodeReached(0, 1, 2)
	bad := [][]byte{
		with(roll, 0, 3), with(reached, 0, 3), with(reached, 1, 6), command{}.encode(),
		command{kind: kindTransactions, steps: []step{{op: 4}}}.encode(), append(command{kind: kindTransactions}.encode(), byte(stepBatch)),
		command{kind: kindRoll, steps: []step{{op: stepBatch}}}.encode(), command{kind: kindMirror}.encode()[:commandHead+1],
		encodeItems(0, []item{one(0, roll)}), encodeItems(0, []item{one(1, command{kind: kindReached}.encode())}),
		encodeItems(0, []item{one(1, with(roll, 1, byte(len(kinds)))), one(2, roll)}),
		encodeSeal(0, Split{}), encodeSeal(0, Split{Into: -1}), encodeSeal(0, Split{Into: 1, Partitions: []Identity{{Slot: 2}, {Slot: 2}}}),
	}
	for _, good := range [][]byte{roll, reached, command{kind: kindTransactions}.encode(), encodeItems(0, []item{one(1, roll)}),
		encodeAdditions(0, []Addition{{Identity: identityOf(1)}}), encodeSeal(0, Split{Into: 1, Plan: []byte("plan")})} {
		for n := range good {
			if n != commandHead { // a list may be empty
				bad = append(bad, good[:n:n])
			}
		}
		bad = append(bad, append(slices.Clone(good), 0))
	}
	for _, ext := range bad {
		if errOf(decodeCommand(ext)) == nil || errOf(decodeShardEntry(ext, nil)) == nil {
			t.Errorf("%x is accepted", ext)
		}
	}
}

func TestEntryAndDataMustMatch(t *testing.T) {
	e, batch := expect{t}, batchOf(t, 1)
	for _, size := range []int{0, len(batch) + 1} {
		ext := encodeItems(0, []item{{p: &Partition{slot: 1}, command: command{kind: kindBatches}.encode(), bytes: size}})
		e.is(outcomeOf(newSmallShard(t).shard.ApplyBatch([]*raft.Log{{Extensions: ext, Data: batch}})[0], 0).err, errShardEntry)
	}
	e.is(mirroring{newTransactor(t)}.try(command{kind: kindTransactions}.encode(), batch), ErrStorage)
}

// A failed write to the segments is no response for the producer: the replica would go on with a hole.
func TestFailedAppendBreaksTheReplica(t *testing.T) {
	f := func(r *transactor, c command, data []byte) {
		t.Helper()
		r.is(r.p.log.Close(), nil)
		r.is(mirroring{r}.try(c.encode(), data), ErrStorage)
		r.is(errOf(r.p.compactor.Compact(t.Context(), CompactLimits{})), ErrStorage)
		r.p.SetSettings(Settings{SegmentBytes: 77})
		r.prints("[]", true)(r.due(), r.p.compactor.KeyMemory() > 0)
	}
	f(newTransactor(t), command{kind: kindBatches}, batchOf(t, 1))
	f(newTransactor(t), command{kind: kindTransactions, steps: []step{{op: stepBatch}}}, batchOf(t, 1))
	f(newTransactor(t), command{kind: kindTransactions, steps: []step{{stepAbort, Marker{Transaction: txn(1, 0, 1)}}}}, nil)
	f(newMirroring(t).transactor, command{kind: kindMirror, payload: []byte("{}")}, batchOf(t, 1))
}
