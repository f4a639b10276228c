package copier

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

// A cause is a kind of halt. Causes differ in their remedy.
type cause uint8

const (
	// These are replicated, and only they allow a recopy.
	sourceTruncated cause = iota
	sourceCompacted
	diverged

	// These last until the source, the mirror or the local topic changes.
	sourceBehind
	topicDeleted
	otherTopic
	otherCluster
	partitionMissing
	batchInvalid
	batchTooLarge
)

// compactedReason begins the reason of sourceCompacted. A partition's state has only that text.
const compactedReason = "the source compacted"

// causeOf returns the cause of a replicated halt.
func causeOf(reason string, reversed bool) cause {
	switch {
	case reversed:
		return diverged
	case strings.HasPrefix(reason, compactedReason):
		return sourceCompacted
	}
	return sourceTruncated
}

// causeLocked says why a halted partition has halted.
func (p *progress) causeLocked(local partition.MirrorProgress) cause {
	o, blocked := errors.AsType[obstacle](p.problem)
	switch {
	case p.sourceTopic != "" && p.copiesOtherTopic(local):
		return otherTopic
	case local.Halted != "":
		return causeOf(local.Halted, local.Diverged)
	case blocked:
		return o.cause
	}
	return otherTopic
}

// remedy is what status, health, the console, the log and a refused recopy tell an operator to do.
func (c cause) remedy(mirror, topic string) string {
	var (
		recopy  = fmt.Sprintf("stop the topic's consumers, and run raftsman mirror recopy %s --topic %s --save DIR, which saves the records, empties the partition and copies it again", mirror, topic)
		keep    = fmt.Sprintf("to keep the copy and stop copying the topic, run raftsman mirror promote %s --topics %s --force, which makes it writable here", mirror, topic)
		destroy = fmt.Sprintf("run raftsman topic delete %s on this cluster, which destroys the copy in all of its partitions", topic)
	)
	switch c {
	case sourceTruncated:
		return recopy + "; or, " + keep
	case sourceCompacted:
		return "raise the topic's delete.retention.ms at the source; then " + recopy
	case diverged:
		return recopy
	case sourceBehind:
		return "if the source is recovering, wait for it; if it has lost records, " + destroy + ", and the mirror copies the topic again; or, " + keep
	case topicDeleted:
		return destroy + "; or, " + keep
	case otherTopic:
		return "to copy the source's current topic, " + destroy + "; or, " + keep
	case otherCluster:
		return fmt.Sprintf("correct the address with raftsman mirror set %s --from HOST:PORT; or, if the source is lost, %s", mirror, keep)
	case partitionMissing:
		return "add partitions to the source's topic until it has as many as the copy; copying then continues"
	case batchInvalid:
		return "correct that cause, or trim the source's partition past that batch, which deletes it and all earlier records on both clusters; copying then continues"
	case batchTooLarge:
		return "restart all nodes of this cluster with a higher --wal-file-size; copying then continues"
	}
	panic(fmt.Sprint("BUG: no remedy for cause ", c))
}
