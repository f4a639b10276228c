package main

import (
	"cmp"
	"fmt"
	"math"
	"strings"
)

// A limit is something that raftsman has to reach.
type limit struct {
	workload   string
	of         string // a system; "" for raftsman
	figure     string
	than       string  // a system, or an own workload; "" for a figure by itself
	thanFigure string  // of the other, if it is not the same
	most       bool    // at most; else at least
	bound      float64 // of the ratio to the other, or of the figure itself
	worst      bool    // of the worst round, instead of the median
}

const (
	inMemory     = "kfake"
	kafkaDefault = "kafka"
	kafkaFlush   = "kafka-flush"
	kafkaSecure  = "kafka-secure"

	byLibrdkafka = "raftsman-librdkafka"
	secured      = "raftsman-secure"
	manyACLs     = "raftsman-secure-10k"
)

// limits is what raftsman has to show, on the built binary with real fsync, in one run with the
// others.
var limits = []limit{
	{workload: "pipelined:16", of: secured, figure: "rate", than: "raftsman", bound: 0.7},
	{workload: "pipelined:16", of: manyACLs, figure: "rate", than: secured, bound: 0.95},

	{workload: "ordinary-1k:16", figure: "server_cores", than: released, most: true, bound: 0.7},
	{workload: "ordinary-1k:16", figure: "peer_writes_s", than: released, most: true, bound: 0.7},
	{workload: "ordinary-1k:16", figure: "switches_s", than: released, most: true, bound: 0.7},
	{workload: "ordinary-10k:16", figure: "server_cores", than: released, most: true, bound: 0.7},
	{workload: "ordinary-10k:16", figure: "peer_writes_s", than: released, most: true, bound: 0.7},
	{workload: "ordinary-10k:16", figure: "switches_s", than: released, most: true, bound: 0.7},
	{workload: "single:1", figure: "p99_ms", than: released, most: true, bound: 1.1},
	{workload: "limited:1000", figure: "p99_ms", than: released, most: true, bound: 1.1},
	{workload: "failover:1", figure: "gap_ms", than: released, most: true, bound: 1.1},
	{workload: "pipelined:1", figure: "rate", than: kafkaDefault, bound: 1},
	{workload: "pipelined:16", figure: "rate", than: kafkaDefault, bound: 1},
	{workload: "read-warm:16", of: secured, figure: "rate", than: kafkaSecure, bound: 1},
	{workload: "read-first:16", of: secured, figure: "rate", than: kafkaSecure, bound: 1},

	{workload: "keyed:1000", figure: "rate", than: kafkaDefault, bound: 4},
	{workload: "keyed:1000", figure: "rate", than: released, bound: 1.1},
	{workload: "pipelined:1000", figure: "rate", than: released, bound: 2.5},
	{workload: "requests:1000", figure: "servers_us", than: released, most: true, bound: 0.25},
	{workload: "requests:10000", figure: "rate", than: "requests:1000", bound: 0.5},
	{workload: "requests:10000", figure: "leader_changes", most: true, bound: 0, worst: true},
	{workload: "consumers:1000", figure: "p99_ms", than: released, most: true, bound: 0.25},
	{workload: "beside-busy:24", figure: "p99_ms", than: released, most: true, bound: 3},
	{workload: "beside-create:24", figure: "p99_ms", than: released, most: true, bound: 3},

	{workload: "limited:1000", figure: "p99_ms", than: "steady:1000", thanFigure: "p50_ms", most: true, bound: 8},
	{workload: "limited-compact:1000", figure: "p99_ms", than: "steady:1000", thanFigure: "p50_ms", most: true, bound: 15},
	{workload: "limited-rebuild:1000", figure: "p99_ms", than: "steady:1000", thanFigure: "p50_ms", most: true, bound: 15},
	{workload: "first-writes:10000", figure: "p99_ms", than: "released", most: true, bound: 0.33},
	{workload: "read-first:16", figure: "rate", than: kafkaDefault, bound: 0.85},
	{workload: "create:20000", figure: "change_ms", than: "create:2000", most: true, bound: 2},

	{workload: "scale:100", figure: "fifth_s", than: "raftsman", thanFigure: "fifth_s.first", most: true, bound: 1.3},
	{workload: "scale:100", figure: "topic_ms", than: "raftsman", thanFigure: "topic_ms.empty", most: true, bound: 2},
	{workload: "scale:100", figure: "change_ms", than: "raftsman", thanFigure: "change_ms.empty", most: true, bound: 2},
	{workload: "scale:100", figure: "node_cores", than: "raftsman", thanFigure: "node_cores.empty", most: true, bound: 2.5},
	{workload: "scale:100", figure: "ready_s", than: released, most: true, bound: 0.5},
	{workload: "scale:100", figure: "healthy_s", than: released, most: true, bound: 0.5},
	{workload: "scale:100", figure: "node_mib", than: released, most: true, bound: 0.7},
	{workload: "scale:100", figure: "leases_lost", most: true, bound: 0, worst: true},

	{workload: "keyed:1000", figure: "rate", than: baseSystem, bound: 0.95},
	{workload: "pipelined:1", figure: "rate", than: baseSystem, bound: 0.95},
	{workload: "pipelined:16", figure: "rate", than: baseSystem, bound: 0.95},
	{workload: "single:1", figure: "rate", than: baseSystem, bound: 0.95},
	{workload: "failover:1", figure: "gap_ms", than: baseSystem, most: true, bound: 1.05},
	{workload: "election:1", figure: "gap_ms", than: baseSystem, most: true, bound: 1.05},

	{workload: "large:16", figure: "device_bytes", most: true, bound: 1.2},
	{workload: "limited-large:16", figure: "rate", than: baseSystem, bound: 1.6},

	{workload: "transaction:4", figure: "rate", than: kafkaFlush, bound: 1.5},
	{workload: "transactions:4", figure: "rate", than: kafkaFlush, bound: 1.5},

	{workload: "share:1", figure: "rate", than: kafkaDefault, bound: 1},
	{workload: "share:32", figure: "rate", than: kafkaDefault, bound: 1},

	{workload: "read-warm:1", figure: "rate", than: inMemory, bound: 1},
	{workload: "read-warm:16", figure: "rate", than: kafkaDefault, bound: 0.9},
	{workload: "read-warm:1000", figure: "rate", than: kafkaDefault, bound: 0.9},

	{workload: "failover:1", figure: "gap_ms", most: true, bound: 250},
	{workload: "failover:1", figure: "gap_max_ms", most: true, bound: 1000, worst: true},
	{workload: "failover:1", of: byLibrdkafka, figure: "gap_ms", most: true, bound: 250},
	{workload: "failover:1", of: byLibrdkafka, figure: "gap_max_ms", most: true, bound: 1000, worst: true},
	{workload: "failover:1000", figure: "gap_max_ms", most: true, bound: 500, worst: true},
	{workload: "failover:10000", figure: "gap_max_ms", most: true, bound: 3000, worst: true},

	{workload: "alter:20000", figure: "change_ms", than: "alter:2000", most: true, bound: 2},

	{workload: "rebuild:16", figure: "of_copy", bound: 0.5},
	{workload: "rebuild:1000", figure: "of_copy", bound: 0.5},

	{workload: "replace-10x:4", of: tiered, figure: "rebuild_s", than: "replace:4", most: true, bound: 1.5},
	{workload: "read-remote:1", of: tiered, figure: "of_sequential", bound: 0.5},
	{workload: "read-remote:1", of: tiered, figure: "of_parallel", bound: 0.5},

	{workload: "mirror:16", figure: "rate", than: mirrorMaker, bound: 2},
	{workload: "mirror:1000", figure: "rate", than: mirrorMaker, bound: 2},

	{workload: "idle:1000", figure: "node_cores", most: true, bound: 0.03},
	{workload: "idle:10000", figure: "node_goroutines", most: true, bound: 999},
	{workload: "idle:10000", figure: "node_cores", than: released, most: true, bound: 0.25},
	{workload: "idle:10000", figure: "node_mib", than: kafkaDefault, most: true, bound: 1},
	{workload: "idle:10000", figure: "restart_s", most: true, bound: 30},

	{workload: "soak:16", figure: "p99_ms.growth", most: true, bound: 1.2},
	{workload: "soak:16", figure: "mib.growth", most: true, bound: 1.1},
	{workload: "soak:16", figure: "goroutines.growth", most: true, bound: 1.1},
}

// system is whose figure it is about.
func (l limit) system() string { return cmp.Or(l.of, "raftsman") }

// String is what the limit asks for.
func (l limit) String() string {
	sign, of := "≥", ""
	if l.most {
		sign = "≤"
	}
	if l.than != "" {
		of = " × " + strings.TrimSpace(l.than+" "+l.thanFigure)
	}
	s := fmt.Sprintf("%s %s %s %s%s", l.workload, l.figure, sign, number(l.bound), of)
	if l.of != "" {
		s += " of " + l.of
	}
	if l.worst {
		s += ", the worst round"
	}
	return s
}

// judge returns what was reached, as a ratio if the limit is one, and whether that meets it. It
// is NaN if it was not measured.
func (l limit) judge(all summaries) (reached float64, met bool) {
	own, ok := all.figure(l.workload, l.system(), l.figure, l.worst)
	if !ok {
		return math.NaN(), false
	}
	reached = own
	if l.than != "" {
		figure := cmp.Or(l.thanFigure, l.figure)
		than, ok := all.figure(l.workload, l.than, figure, l.worst)
		if _, own := all[l.than]; own {
			than, ok = all.figure(l.than, l.system(), figure, l.worst)
		}
		if !ok || than == 0 {
			return math.NaN(), false
		}
		reached = own / than
	}
	if l.most {
		return reached, reached <= l.bound
	}
	return reached, reached >= l.bound
}
