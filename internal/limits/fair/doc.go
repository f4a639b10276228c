// Package fair shares the bounded resources of a node or gateway among the owners of its clients
// (ADR 85). An owner is a user, or without a login a client id at an address.
//
// A [Table] knows the clients of one process, and makes a [Pool] for each row of [Resources]. A request
// or connection has a [Hold] on a pool.
//
// # The rules
//
//  1. While a pool has room and nobody waits, anybody gets what they ask for, up to its whole size.
//  2. Of those who wait, the one whose owner holds least goes first. Equals go in order of arrival.
//  3. A pool has a reserve in addition to its size. Owners that hold little use it without waiting.
//     A pool of bytes also takes one large request in addition, from an owner that holds nothing else.
//  4. When the line has not moved for the resource's grace, the largest owner's idlest holder gives way.
//     A stalled holder gives way to anybody.
//
// # Non-obvious
//
//   - An application without a login may run on many addresses, or make up a client id for each
//     connection. So its size is the sum of what its client id and its address hold.
//   - Among owners with one client id or address, the bytes that would give way do not count for their owner's size.
//   - A holder that waits for more could wait for ever. So the first in line goes beyond the size when
//     only waiters hold anything.
//
// # Locks
//
// Table.mu and Pool.mu are leaves. Only [Holder.Standing] is called under one.
package fair
