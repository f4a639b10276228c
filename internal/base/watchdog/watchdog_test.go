package watchdog

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A loop that stops is named after turnPatience, the others are not.
func TestAliveNamesTheLoopThatStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(Watchdog)
		if err := w.Check(false); err != nil {
			t.Errorf("before any loop runs: %v", err)
		}
		w.Beat("a", Timeout)
		w.Beat("b", Timeout)
		time.Sleep(Timeout) // fake time
		w.Beat("b", Timeout)
		if err := w.Check(false); err != nil {
			t.Errorf("within its time: %v", err)
		}
		time.Sleep(time.Second)
		err := w.Check(false)
		if err == nil || !strings.Contains(err.Error(), `"a"`) || strings.Contains(err.Error(), `"b"`) {
			t.Errorf("a has stopped and b turns: %v", err)
		}
		w.Beat("a", Timeout)
		if err := w.Check(false); err != nil {
			t.Errorf("it turns again: %v", err)
		}
	})
}

// While the disk hangs nobody is to blame, and afterwards all have their time.
func TestAliveWhileTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(Watchdog)
		w.Beat("a", Timeout)
		time.Sleep(10 * Timeout) // fake time
		if err := w.Check(true); err != nil {
			t.Errorf("the disk hangs: %v", err)
		}
		time.Sleep(Timeout)
		if err := w.Check(false); err != nil {
			t.Errorf("the disk answers again: %v", err)
		}
		time.Sleep(time.Second)
		if err := w.Check(false); err == nil {
			t.Error("the loop has not turned since the disk answers")
		}
	})
}
