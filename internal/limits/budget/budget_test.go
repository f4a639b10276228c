package budget

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestAdmit(t *testing.T) {
	var log strings.Builder
	b := New("things", "--max-things", 800, slog.New(slog.NewTextHandler(&log, nil)), nil)
	room := func(want ...int64) {
		t.Helper()
		for p, n := range want {
			err := b.Admit(n+1, Priority(p))
			if b.Admit(n, Priority(p)) != nil || !errors.Is(err, ErrExceeded) || !strings.Contains(err.Error(), "--max-things") {
				t.Errorf("priority %d does not have room for exactly %d bytes: %v", p, n, err)
			}
		}
	}
	room(800, 900, 1000)
	b.Add(850)
	room(0, 50, 150)
	b.Load(7150)
	room(0, 1000, 2000)
	b.Add(-4000)
	room(0, 500, 1000)
	b.Add(-4000)
	b.SetShare(0.5)
	room(400, 450, 500)
	if lines := strings.Count(log.String(), "\n"); lines != 1 || b.refusals.Load() != 15 {
		t.Errorf("%d log lines and %d refusals, want 1 and 15", lines, b.refusals.Load())
	}
}

func TestPool(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	a, b, c := New("a", "", 800, log, nil), New("b", "", 400, log, nil), New("c", "", 400, log, nil)
	Pool(a, b, c)
	a.Add(800)
	b.Add(200)
	if c.Admit(200, Creation) != nil || c.Admit(201, Creation) == nil {
		t.Error("a budget does not get exactly the rest of the pool")
	}
	b.Add(200)
	if c.Admit(100, Creation) != nil || c.Admit(101, Creation) == nil || c.Admit(450, Growth) != nil {
		t.Error("a full pool does not leave a budget its quarter and its reserve")
	}
}
