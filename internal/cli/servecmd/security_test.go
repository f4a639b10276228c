package servecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/pkg/node"
)

func TestALogGetsNoJoinToken(t *testing.T) {
	var log strings.Builder
	announce(&log, &node.Config{DataDir: "/data"}, "10.0.0.1:8080", "secret-token", time.Now())
	if got := log.String(); strings.Contains(got, "secret-token") || !strings.Contains(got, "--join-token-file /data/client/join-token") {
		t.Errorf("the log has:\n%s", got)
	}
}
