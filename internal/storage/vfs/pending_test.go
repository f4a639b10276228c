package vfs

import (
	"testing"
	"testing/synctest"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestWaitingNeedsOneCallThatLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		c := NewCounted(NewFail(NewMem(), func(Op, string) error { <-gate; return nil }), func(_, _ string) {})
		begin := func() {
			go func() { expect.NoError(t, c.MkdirAll("dir")) }()
			synctest.Wait()
		}
		endOldest := func() {
			gate <- struct{}{}
			synctest.Wait()
		}
		begin()
		expect.That(c.Waiting(), c.Waiting(), c.Waiting()).Is(t, false, true, true)
		for range 3 { // a busy disk always has a call, but never the same one
			begin()
			endOldest()
			expect.That(c.Waiting()).Is(t, false)
		}
		endOldest()
		expect.That(c.Waiting(), c.Waiting()).Is(t, false, false)
	})
}
