//go:build simulation

package simulation

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestOperator runs single procedures, without other faults.
func TestOperator(t *testing.T) {
	t.Setenv("RAFTSMAN_OPERATOR", "1")
	for _, procedure := range []string{"add-node", "decommission-node", "replace-node", "back-up"} {
		t.Run(procedure, func(t *testing.T) {
			t.Setenv("RAFTSMAN_FAULTS", procedure)
			report := one(t, testseed.For(t), 90*time.Second)
			if report != nil && (report.Steps[procedure] == 0 || report.Steps["final inspection"] != 1) {
				t.Errorf("the operator did %v", report.Steps)
			}
		})
	}
}
