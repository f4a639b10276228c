// Package auth holds users, ACLs and quotas, and decides from them. It has no clock, network
// or log.
//
// A [Policy] is one immutable snapshot of all three. Its rules are Kafka's: a matching deny
// wins, and without a matching allow the answer is no.
//
// The packages below this one use it on a running node: access is the gate that every entry
// point asks, sasl and oauth check credentials, quota throttles, and audit records.
package auth
