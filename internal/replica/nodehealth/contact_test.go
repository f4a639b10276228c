package nodehealth

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestJudgeContact(t *testing.T) {
	f := func(c census, seconds time.Duration, want health.Contact) {
		t.Helper()
		expect.That(c.judge(seconds*time.Second, 10*time.Second)).Is(t, want)
	}
	f(census{present: 1}, 60, health.ContactFull)
	f(census{present: 2, missing: 1}, 60, health.ContactPartial)
	f(census{present: 1, missing: 2}, 4, health.ContactPartial)
	f(census{present: 1, missing: 2}, 5, health.ContactCutOff)
	f(census{present: 2, missing: 3}, 5, health.ContactCutOff)
	f(census{present: 2, missing: 2}, 60, health.ContactMinority)
	f(census{present: 1, missing: 2, etcd: true}, 60, health.ContactMinority)
	f(census{present: 1, missing: 2, etcd: true, registered: 2}, 60, health.ContactMinority)
	f(census{present: 1, missing: 2, etcd: true, registered: 2, leading: true}, 12, health.ContactMinority)
	f(census{present: 1, missing: 2, etcd: true, registered: 2, leading: true}, 13, health.ContactCutOff)
}
