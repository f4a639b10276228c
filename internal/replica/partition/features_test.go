package partition

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// An entry of an unknown kind stops the replica: skipping it would make the replicas diverge.
func TestEntryOfLaterVersion(t *testing.T) {
	t.Parallel()
	var said strings.Builder
	p := newSolo(Config{Logger: slog.New(slog.NewTextHandler(&said, nil))}).p
	for i, k := range []kind{kind(len(kinds)), kindReached} {
		ext := command{kind: kindReached}.encode()
		ext[1] = byte(k)
		out := solo(p).apply(&raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogCommand, Extensions: ext})
		if !errors.Is(out.err, ErrStorage) || !strings.Contains(out.err.Error(), "run a newer one") {
			t.Errorf("kind %d: %v", k, out.err)
		}
	}
	if _, err := solo(p).Snapshot(); err == nil {
		t.Error("it takes a snapshot, without the entry")
	}
	if !strings.Contains(said.String(), "has stopped") || !strings.Contains(said.String(), "run a newer one") {
		t.Errorf("it says %q", said.String())
	}
}
