// Package switchover exchanges the roles of a primary, the source, and its standby, the target.
//
//	target  Prepare  chooses the switch's id, and begins a promotion that waits
//	source  Seal     stops writes; its controller then stores a digest of the ends
//	target  Confirm  gets the digest; its controller promotes at exactly those ends
//	source  Reverse  follows the target from those ends
//
// Until the target's controller has decided, Cancel at the target and then Unseal at the source undo a switch.
// All state is in the two mirrors' keys, so a Driver may stop at any point, and several may run at once.
//
// # Non-obvious
//
//   - The target never prepares an id twice, and decides and cancels in the same key. So no delayed
//     request can promote after a cancellation.
//   - The digest also covers topics that the mirror's user cannot see.
//   - A group coordinator's seal is one record, with the mirror's patterns and a revision of the
//     metadata. With older metadata it refuses all that the patterns match. The record does not grow
//     with the topics, or depend on their tombstones.
//   - A transaction whose write was refused only loses the right to commit. An abort would fence
//     producers from before KIP-890, and their retries would delay the seal.
//   - Unsealing is the reverse mirror's forced promotion, so status, health and the loss of the target
//     need nothing new.
//   - The reverse mirror takes over the local ACLs only once, so that revocations arrive. Replacing
//     them in every round would undo an operator's repair.
//   - Each group offset records whether a mirror or a client has set it, and in which generation. That
//     tells the standby's own readers from what a former primary has left, without a clock.
//   - The promoted mirror stays, because the next switch reuses its addresses, credentials and
//     overrides.
package switchover
