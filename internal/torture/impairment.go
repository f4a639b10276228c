//go:build simulation

package torture

import "math/rand/v2"

// MirrorSite is a Site that can also run a source for mirrors.
type MirrorSite interface {
	// StartSource starts an empty cluster of one node, and returns its Kafka address. Faults do not affect it.
	StartSource() (n Node, broker string, err error)
	// RemoveSource stops that cluster and discards its data.
	RemoveSource() error
}

// CloneSite is a Site in simulated time, which can be copied.
type CloneSite interface {
	// Clone starts a cluster from copies of all disks and of etcd. It shares only the object store.
	Clone(rnd *rand.Rand) (clone Site, stop func() error, err error)
}

// ImpairableSite is a Site whose surroundings can half work.
type ImpairableSite interface {
	// Impairments returns the ways in which each dependency of a node can fail, by the dependency's name.
	Impairments() map[string][]Impairment
	// LimitDisks gives each node a small disk of another size. end fails if a write has found no space.
	LimitDisks(rnd *rand.Rand) (end func() error)
	// StallSource keeps the records of a mirror's source from reaching the nodes.
	StallSource(rnd *rand.Rand) (end func())
}

// CrowdedSite is a Site whose disks are small, and of unequal sizes.
type CrowdedSite interface {
	// Space measures a node's disk.
	Space(Node) Space
	// SetBallast sets how much of a node's disk other programs use.
	SetBallast(n Node, bytes int64)
}

// Space is the state of a disk, in bytes.
type Space struct {
	Size, Free int64
	MinFree    int64 // the node's --min-free-disk
	LogGrowth  int64 // until the write-ahead log is at its limit
}

// An Impairment is a lasting fault, with the truth by which the cluster's reports are judged.
type Impairment struct {
	Name string
	// Begin may return ErrNotNow. end also restarts the victim if it has stopped itself.
	Begin func(victim Node, rnd *rand.Rand) (end func() error, err error)
	Scope Scope
	// StopsClients allows that clients are not served, and StopsChanges that topics cannot be created.
	StopsClients, StopsChanges bool
	// Unnoticed marks a fault that no node can detect, such as a request that never arrives. Only the
	// cluster's recovery is judged.
	Unnoticed bool
	// Possible reports whether a node of this cluster can meet the fault. It may be nil.
	Possible func() bool
	// CopyGone reports whether the victim lacks a copy that the cluster counts on. It may be nil.
	CopyGone func(victim Node) bool
}

// Scope says which nodes an Impairment affects. The others must keep their leases, and get no blame.
type Scope int

// The scopes.
const (
	OneNode Scope = iota
	NoNode
	AllNodes
)
