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

// TestSchemas exchanges records between Confluent's Python serializers and the command line, with the
// built-in registry and with a mock of an external one.
func TestSchemas(t *testing.T) {
	modules := need(t, schemaModules)
	for name, registry := range map[string]func(*testing.T, *cluster) string{
		"built-in": func(_ *testing.T, c *cluster) string { return registryURL(c.HTTP[1]) },
		"mock":     func(t *testing.T, _ *cluster) string { return testregistry.Start(t).URL },
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			for _, topic := range []string{"avro", "protobuf", "json"} {
				check(t, c.create(ctx, topic, 1))
			}
			cmd := exec.CommandContext(ctx, "python3", "schemas/exchange.py", harness.Binary(t, "raftsman"), c.Kafka[0], registry(t, c))
			cmd.Env = append(child.Environ(), "PYTHONPATH="+modules)
			if said, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, said)
			}
		})
	}
}
