package node

import (
	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/replica/integrity"
)

// The bodies of POST /cluster/verify.
type (
	// VerifyOptions say what is to be verified.
	VerifyOptions = integrity.VerifyOptions
	// VerifyEvent is one line of the response.
	VerifyEvent = integrity.VerifyEvent
	// VerifyProgress counts what was verified.
	VerifyProgress = integrity.VerifyProgress
	// Difference is a range of offsets in which replicas are not the same.
	Difference = integrity.Difference
	// Copy is what one replica has of a Difference.
	Copy = integrity.Copy
	// Incomplete is a partition or a replica that could not be verified.
	Incomplete = integrity.Incomplete
	// UnnamedObject is an object in tiered storage that no partition refers to.
	UnnamedObject = integrity.UnnamedObject
)

// Values of Difference.Kind and Copy.State.
const (
	KindDamage     = integrity.KindDamage
	KindDivergence = integrity.KindDivergence
	KindUnreadable = integrity.KindUnreadable

	KindObjectMissing = integrity.KindObjectMissing
	KindObjectCorrupt = integrity.KindObjectCorrupt

	CopyIntact  = integrity.CopyIntact
	CopyDamaged = integrity.CopyDamaged
	CopyMissing = integrity.CopyMissing
)

// The bodies of the routes that recover a partition from a lost majority.
type (
	// SurvivorState is what a node has of a partition.
	SurvivorState = admin.SurvivorState
	// Member is a replica of its group.
	Member = admin.Member
	// UploadedRecords is what tiered storage has of a partition beyond its survivor.
	UploadedRecords = admin.UploadedRecords
	// RecoverRequest is the operator's decision.
	RecoverRequest = admin.RecoverRequest
)
