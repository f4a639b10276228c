// Package statelog has what every service needs that keeps its state in an internal topic: the
// coordinators of groups and of transactions, and the schema registry.
//
//   - [Topic] creates the topic when it is first needed.
//   - [Set] runs one instance of the service for each partition that this node leads, for one term.
//   - [Log] is that instance's partition, and [Scan] reads its state from there.
//   - [Relay] carries requests to the leaders of other partitions.
//   - [BudgetShare] keeps memory free for the partitions that a failover would bring.
package statelog
