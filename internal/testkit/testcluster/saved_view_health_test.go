package testcluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A node's saved view has the registrations of the last shutdown, in which the nodes were stopping.
func TestSavedRegistrationsAreNotThePresent(t *testing.T) {
	t.Parallel()
	for _, finding := range []string{"metadata-frozen", "etcd-away"} {
		t.Run(finding, func(t *testing.T) {
			t.Parallel()
			c := Start(t, 3, ShortLease)
			produceMore(t, c, "numbers", 0, 1)
			for id := int32(1); id <= 3; id++ {
				c.Stop(id)
			}
			if c.Etcd.Stop(); finding == "metadata-frozen" {
				c.Etcd.Wipe(t)
				c.Etcd.Restart(t)
			}
			c.StartAll()
			for id := int32(1); id <= 3; id++ {
				c.awaitFinding(t, id, finding, "")
				testwait.For(t, "no node to be stopping", func() error {
					if said := c.read(t, id, "/health.json") + c.read(t, id, "/nodes"); strings.Contains(said, "node-stopping") || strings.Contains(said, "draining") {
						return fmt.Errorf("node %d says %s", id, said)
					}
					return nil
				})
			}
		})
	}
}
