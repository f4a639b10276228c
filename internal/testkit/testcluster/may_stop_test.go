package testcluster

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestMayStopAndStartup follows a restart with the two routes that an orchestrator uses.
func TestMayStopAndStartup(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	admin := kadm.NewClient(c.Client())
	if _, err := admin.CreateTopic(t.Context(), 3, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	await := func(node int32, path string, status int, text string) {
		t.Helper()
		testwait.True(t, path+": "+text, func() bool {
			got, says := c.probe(t, node, path)
			return got == status && strings.Contains(says, text)
		})
	}
	c.inSync(t, "orders", 3)
	await(1, "/nodes/3/may-stop", http.StatusOK, "true")
	await(1, "/nodes/9/may-stop", http.StatusNotFound, "unknown")
	c.Stop(3)
	await(1, "/nodes/2/may-stop", http.StatusConflict, "a majority needs 2 of 3 replicas, and 1 would be in sync")
	resp, err := http.Post("http://"+c.Member(1).Node.HTTPAddr()+"/ops", "application/json", strings.NewReader(`{"id":"d","kind":"drain","node":2}`))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	await(1, "/ops/d", http.StatusOK, "node 2 leads nothing, but without it")

	c.Network.Cut(3, 1)
	c.Network.Cut(3, 2)
	c.Restart(3)
	await(3, "/readyz", http.StatusOK, "")
	await(3, "/startupz", http.StatusServiceUnavailable, "nodes 1 and 2 to reach")
	c.Network.Heal(3, 1)
	c.Network.Heal(3, 2)
	await(3, "/startupz", http.StatusOK, "")
	await(1, "/nodes/2/may-stop", http.StatusOK, "true")

	if _, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("3")}}); err != nil {
		t.Fatal(err)
	}
	await(1, "/nodes/2/may-stop", http.StatusUnprocessableEntity, "min.insync.replicas needs 3")
	await(1, "/nodes/2/may-stop?ignore_permanent=true", http.StatusOK, "min.insync.replicas needs 3")

	c.Network.Cut(3, 1)
	c.Network.Cut(3, 2)
	await(3, "/nodes/3/may-stop?ignore_permanent=true", http.StatusConflict, "0 would be in sync")
	await(3, "/startupz", http.StatusOK, "") // it has succeeded before
	c.Network.Heal(3, 1)
	c.Network.Heal(3, 2)
}
