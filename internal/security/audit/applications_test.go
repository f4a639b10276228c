package audit

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// A flood of offset commits neither waits for the log, nor shares the queue or the archive of other changes.
func TestApplicationsDisplaceNoChange(t *testing.T) {
	var out bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		l, began := New(&out, time.Now, slog.New(slog.DiscardHandler)), time.Now()
		for range 5 * queueSize {
			l.Record(Event{Kind: Change, Result: OK, Resource: auth.Group("g").String()})
		}
		l.Record(Event{Kind: Change, Result: OK, Resource: auth.TransactionalID("x").String()})
		l.Record(Event{Kind: Change, Result: OK, Request: "CreateACLs"})
		if time.Since(began) > 0 {
			t.Error("a change has waited")
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		l.Run(ctx)
	})
	name := filepath.Join(t.TempDir(), "audit.log")
	if err := os.WriteFile(name, out.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	changes, ofApplications, err := readChanges(name)
	if err != nil || bytes.Count(changes, []byte("\n")) != 1 || !bytes.Contains(changes, []byte("CreateACLs")) || len(ofApplications) == 0 {
		t.Errorf("the archive gets %.300s, %v", changes, err)
	}
}
