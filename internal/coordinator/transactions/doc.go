// Package transactions coordinates Kafka's transactions on the partitions of __transaction_state
// that a node leads. internal/coordinator/txn decides, and each partition enforces the decisions
// (internal/replica/partition). Nothing here needs etcd once the topic exists.
//
// # A transaction's way
//
//  1. Before a partition's first batch, its leader asks the coordinator to enlist the partition.
//     The coordinator answers with the transaction's number once its log has the partition.
//  2. EndTxn writes the decision. From then on the transaction cannot fail.
//  3. The coordinator sends markers until every partition has one, and writes that it is complete.
//     The client is answered then, or after markerPatience. A new coordinator repeats this step.
//
// # Safety
//
// A request changes the state in memory, appends it in the coordinator's term, and waits. Requests
// for one id so share commits. Each record has the id's whole state, and a failed append ends the
// session, which is loaded again. Nobody is told of a state before it is committed, and an answer
// without a write of its own also waits until a majority has confirmed the term.
//
// Enlisting is the exception: a deposed coordinator may approve of a transaction that has ended,
// because the partition then has its marker and refuses the batch.
//
// While a coordinator loads, its requests wait. Those of consumer groups are refused, so the two share no code for it.
//
// # Lost transactions
//
// A recovery of a coordinator's log can lose a transaction that is open in a partition. The partition's
// leader aborts it once it is older than any timeout, and every coordinator has confirmed its term and denied
// knowing it. A number is stored before it is given out, and never reused, so that transaction cannot commit.
//
// # Switches
//
// [Manager.Seal] freezes the group offsets of sealed topics, and aborts the transactions that have records or
// offsets of them. Enlisting ignores seals: the partition or the group coordinator refuses the write, and
// [Manager.Veto] then keeps the rest of the transaction from committing.
//
// # Lock order
//
// Coordinator.mu is a leaf. Log.Append is called under session.mu, which
// keeps records in the order of decisions.
package transactions
