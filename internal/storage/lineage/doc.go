// Package lineage detects that a data directory was replaced by an older copy of itself,
// as when a virtual machine or a volume is reverted to a snapshot.
//
// A copy is consistent in itself, so only a witness can tell that it is old. A node
// announces a [Mark] of its disk to its peers. They keep the newest one and hand it back
// as a [Claim] whenever they connect. A claim that the node's own history does not cover
// proves that the disk lost writes that others may rely on.
//
// # Marks
//
// The position grows with every durable write. A rolled-back node could write its way
// past a claimed position, so each process is a run, and the history records the position
// at which each run began. A claim is covered if its run is in the history and did not
// end before the claimed position.
//
// A detected rollback begins a new era. Claims from earlier eras are covered from then
// on, because the recovery that follows accounts for everything that was lost before it.
//
// # File
//
// lineage.json holds the node's history and its claims about other nodes. A mark is
// announced only when its era and run are durable. A missing or corrupt file starts a new
// history, which covers no claim.
//
// # Lock order
//
// Tracker.saving before Tracker.mu. mu is never held during I/O.
package lineage
