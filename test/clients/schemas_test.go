package clients

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testregistry"
)

// TestSchemas exchanges records between Confluent's Python serializers and the command line.
func TestSchemas(t *testing.T) {
	modules := need(t, schemaModules)
	c := startCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for _, topic := range []string{"avro", "protobuf", "json"} {
		if err := c.create(ctx, topic, 1); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(ctx, "/usr/bin/python3", "schemas/exchange.py", harness.Binary(t, "raftsman"), c.Kafka[0], testregistry.Start(t).URL)
	cmd.Env = append(child.Environ(), "PYTHONPATH="+modules)
	if said, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
}
