// Command bench measures raftsman beside others, in turn and under the same load.
//
//	bench run         workloads against raftsman, Kafka and kfake; appends to a results file
//	bench compare     medians and ratios of results files, and which limits they meet
//	bench chart       their rates beside Kafka's, as SVG
//	bench hops        Go benchmarks of this commit and another one, alternately, by benchstat
//	bench interfaces  CPU time of each feature through each interface against kcat's, and wall time of commands
//
// A round is: start one system with empty directories, warm it, load it, count, read back what
// it has acknowledged, stop it. Rounds of all systems alternate, so that what drifts drifts for
// all. A round beside which anything else used the machine is discarded and made again.
// Kafka is emptied instead of stopped (deployment.go), so that it stays warm (warmup.go).
//
// In the figures of docs/performance.md, each round has a new topic. Kafka warms up for at least three
// minutes in all, and in its first round of each workload until its rate stops rising. A round counts only if
// other processes and steal time took fewer cores than -others, and every retained record was read back.
//
//   - pipelined keeps 1,024 records in flight without linger, and keyed lingers for 5 ms.
//   - A backlog has 1 GiB in batches of 16 records, and four consumers.
//   - In share, each worker accepts about 500 records, and waits for the confirmation before it fetches
//     again. The wait for assignments is left out, and a second delivery fails the round.
//   - mirror is timed from 10% to 80% of the backlog, and then compares every copied record. MirrorMaker has
//     one standalone worker, a 2 GiB heap, one task per core, and idempotent producers with batches of 256 KiB.
//
// These commands give the figures of queues and of mirrors:
//
//	make bench-peers ARGS="-systems raftsman,kafka -workloads share:1,share:32 -kafka-jars $(test/clients/java/jars.sh) \
//	    -size 256 -read-batch 100 -read-bytes 268435456 -rounds 3 -round 4s -warm 1s -jvm-warm 3m -fill-cache=false -others 0.6"
//
//	make bench-peers ARGS="-systems raftsman,mirrormaker -workloads mirror:16 \
//	    -kafka-jars $(test/clients/java/jars.sh) -connect-jars $(test/clients/java/jars.sh connect) \
//	    -rounds 3 -jvm-warm 40s -fill-cache=false -others 0.6"
//
// Where things are: rounds.go is the run; work_*.go are the workloads, on load.go, which keeps
// messages outstanding; system.go with system_*.go starts and stops processes; client_*.go talk
// to them; ledger.go compares what was acknowledged with what is there; usage.go counts CPU, tally.go entries and leaders;
// results.go, limits.go and compare.go are the figures; hops.go is the Go benchmarks;
// interfaces_ways.go lists the rows of bench interfaces.
// docs/performance.md has how to run it, and ADR 22 why it is so.
package main
