package coordinator

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A machine that kept the later time would fire no timer for a year.
func TestTimersRunAfterTheTimeWasCorrected(t *testing.T) {
	const day = 24 * time.Hour
	at, opts := &clock{now: time.Now().Add(365 * day)}, options(newMemLog())
	opts.Now = at.read
	c, _ := start(t, opts)
	serves(t, c)
	expect.NoError(t, commitCode(t, ask(c, commit("g", 1))))
	at.pass(-365 * day)
	testwait.For(t, "a commit", func() error { return commitCode(t, ask(c, commit("g", 2))) })
	at.pass(8 * day)
	testwait.True(t, "the offset to expire", func() bool { return committed(t, ask(c, fetch("g"))) == -1 })
}
