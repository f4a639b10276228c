// Package peercall gives types to the messages between nodes that belong to no raft group. A [Call] has a
// request and a response, and a [Notice] is one-way. kinds.go lists all of them.
//
// The package that owns a message's types declares it, so this package knows no layer above it:
//
//	var clockCall = peercall.NewCall(peercall.KindClock, peercall.Empty(), peercall.JSON[reading]())
//
// # Adding a call or a notice
//
//  1. Add a row to kinds.go.
//  2. Declare it once, beside its types, with [NewCall], [JSONCall], [NewNotice] or [JSONNotice].
//  3. Register its handler with Handle before the network starts, and use [Call.Do] or [Notice.Send].
//  4. Add a sample to the package's testdata/peer_messages.txt, and check it in peer_messages_test.go
//     (see testkit/peertest). Tests fail until each kind has one declaration and its samples.
//
// # Older nodes
//
// A node that lacks a kind drops its notices, and fails its calls with raftnet.ErrNoHandler. It ignores JSON
// fields that it does not know. Where that matters, the sender first checks the cluster's feature level.
package peercall
