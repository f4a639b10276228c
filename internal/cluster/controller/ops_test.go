package controller

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestProgressIsWrittenSparingly(t *testing.T) {
	const never = -1
	f := func(age time.Duration, was, next cluster.Op, want bool) {
		t.Helper()
		o := operator{world: &world{facts: Facts{Now: now}}}
		if age != never {
			o.facts.Written = map[string]time.Time{"a": now.Add(-age)}
		}
		if got := o.worthWriting("a", &was, &next); got != want {
			t.Errorf("written: %t", got)
		}
	}
	at := func(done, total int, estimate int64) cluster.Op {
		return cluster.Op{Progress: &cluster.Progress{Done: done, Total: total, EstimateSeconds: estimate}}
	}
	f(0, cluster.Op{}, cluster.Op{State: cluster.OpDone}, true)
	f(time.Second-1, cluster.Op{}, cluster.Op{Reason: "waits"}, false)
	f(time.Second, cluster.Op{}, cluster.Op{Reason: "waits"}, true)
	f(never, cluster.Op{}, at(0, 1, 0), true)
	f(never, at(0, 1, 0), at(0, 2, 0), true)
	f(never, at(0, 101, 0), at(1, 101, 0), false)
	f(never, at(0, 100, 0), at(1, 100, 0), true)
	f(never, at(1, 100, 0), at(0, 100, 0), true)
	f(9*time.Second, at(0, 1, 5), at(0, 1, 4), false)
	f(10*time.Second, at(0, 1, 5), at(0, 1, 4), true)
}

// Node 1 has been decommissioned for 100 s. Nodes take 100 bytes a second, and eight replicas move at once.
func TestEstimateSources(t *testing.T) {
	f := func(script string, p cluster.Progress, want int64) {
		t.Helper()
		s := newScene(t, `nodes aaaa; solo t 1; decommission 1 progress={"estimate_seconds":150};`+script+"; wait 100")
		o := operator{world: newWorld(&s.View, s.facts)}
		if o.estimate("a", &cluster.Op{Started: &now, Progress: &p}, o.nodes[1]); p.EstimateSeconds != want {
			t.Errorf("%d s, want %d s", p.EstimateSeconds, want)
		}
	}
	// At first, the slower of the senders and the receivers decide.
	unmoved := cluster.Progress{Total: 8, BytesTotal: 60000}
	f("", unmoved, 600)
	f("solo t 2; solo t 3", unmoved, 300)
	f("solo t 2; solo t 3; drained 23", unmoved, 600)
	f("facts rate=0", unmoved, 1)
	f("facts adaptiverate", unmoved, 600)
	f("", cluster.Progress{Total: 80}, 8)
	f("", cluster.Progress{}, 0)
	// While nothing arrives, the last estimate counts down.
	f("written a", unmoved, 50)
	f("written a; wait 50", unmoved, 600)
	f("written a", cluster.Progress{Total: 8, BytesDone: 10000, BytesTotal: 60000}, 500)
	// After a tenth, the speed so far decides. An adaptive rate can only beat the forecast.
	f("written a", cluster.Progress{Done: 1, Total: 10}, 900)
	f("wait -100", cluster.Progress{Done: 1, Total: 10}, 2)
	f("", cluster.Progress{Done: 1, Total: 2, BytesTotal: 100}, 150)
	f("", cluster.Progress{Done: 2, Total: 2, BytesTotal: 100}, 0)
	early := cluster.Progress{Done: 1, Total: 11, BytesDone: 1e5, BytesTotal: 11e5}
	f("", early, 10000)
	f("facts adaptiverate", early, 1000)
	f("facts adaptiverate; wait -100", early, 10000)
}
