package check

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/torture/history"
)

func TestRefusalsWithoutAControlGiveNoVerdict(t *testing.T) {
	c := New()
	c.Add(history.Event{ID: 1, Op: history.Access, Client: history.Control, Text: "peer"})
	c.Add(history.Event{ID: 1, Is: history.Failed})
	if _, err := c.Verdict(); err == nil || !strings.Contains(err.Error(), "never served over peer") {
		t.Errorf("got %v", err)
	}
}
