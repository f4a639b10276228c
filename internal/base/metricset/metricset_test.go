package metricset

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestConflictUnregistersOnlyOwnCollectors(t *testing.T) {
	gauge := func(name string) prometheus.Gauge { return prometheus.NewGauge(prometheus.GaugeOpts{Name: name}) }
	r := prometheus.NewRegistry()
	var first, second Set
	if err := first.Register(r, gauge("taken")); err != nil {
		t.Fatal(err)
	}
	if second.Register(r, gauge("free"), gauge("taken")) == nil {
		t.Fatal("a name was registered twice")
	}
	if left, err := r.Gather(); err != nil || len(left) != 1 || left[0].GetName() != "taken" {
		t.Errorf("after the conflict: %v, %v", left, err)
	}
	first.Unregister()
	if left, err := r.Gather(); err != nil || len(left) != 0 {
		t.Errorf("after Unregister: %v, %v", left, err)
	}
}
