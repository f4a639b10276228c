// Package operator administers a cluster under torture, as the manual says, through the real command
// line and Kafka's admin API.
//
// # Actions
//
// A step is one request. It may run during a fault or while a node is away, so it may fail. A procedure
// has the cluster to itself: it starts and ends with an inspection, and everything in it must work.
// To add an action, write its function in a file of its own and list it in steps or procedures.
//
// # Rules
//
// The operator keeps a ledger of the records in its own topics, and reports violations of the rules in
// rules.go to the history. Procedures that lose a majority first pause the load and wait until all
// replicas are equal. None of the load's records may then be lost, so the history's checker stays strict.
// Only the ledger has records that a survivor has missed.
//
// # Drills
//
// A [Drill] is a run of its own, with two clusters that exchange their roles. It has its own load and checks,
// because the history's checker knows one cluster, which never loses a record.
package operator
