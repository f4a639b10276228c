package partition

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/simtest"
)

// The two tests that stay in this process race busy goroutines against each other, which takes real threads.
func TestMain(m *testing.M) {
	simtest.Main(m, "TestSnapshotWhileCompacting", "TestCompactionsOutliveTheLog")
}
