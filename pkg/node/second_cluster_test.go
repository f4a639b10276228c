package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/pkg/node"
)

func (s *seededNode) createsNoCluster(remedy string) {
	s.t.Helper()
	if err := s.serve(); err == nil || !strings.Contains(err.Error(), "no second cluster: "+remedy) {
		s.t.Errorf("got %v, want a refusal with %q", err, remedy)
	}
	if enroll.DirOf(s.cfg.DataDir).Enrolled() {
		s.t.Error("the refused node has made a CA")
	}
}

func TestLeftoverBootstrapCreatesNoSecondCluster(t *testing.T) {
	t.Parallel()
	nodes := seededNodes(t, 2, node.Config{Security: sharedSecrets(t)})
	first, second := nodes[0], nodes[1]
	first.join.Seeds = ""
	first.join.Bootstrap = true
	first.start()
	id := first.clusterID()
	token, err := textio.ReadSecret(filepath.Join(first.cfg.DataDir, "client", enroll.TokenFile))
	noError(t, err)
	second.join.Seeds = ""
	second.join.Via = first.cfg.HTTPAddr
	second.join.Token = token
	second.start()
	second.wantCluster(id)

	first.wipe()
	first.createsNoCluster("instead of --bootstrap")
	second.stop()
	first.createsNoCluster("instead of --bootstrap") // the calls also end with a decommission
	wantRefusal(t, node.Check(t.Context(), first.cfg, first.join), "instead of --bootstrap")
	noError(t, os.Remove(filepath.Join(first.cfg.DataDir, "cluster-exists")))
	first.start()
	if first.clusterID() == id {
		t.Error("without the old nodes, the empty one is in their cluster")
	}
}

func TestEmptySeedsCreateNoClusterBesideASurvivor(t *testing.T) {
	t.Parallel()
	nodes := seededNodes(t, 2, node.Config{})
	for _, n := range nodes {
		n.join.Seeds = nodes[0].cfg.HTTPAddr
		n.start()
	}
	nodes[1].wantCluster(nodes[0].clusterID())
	nodes[0].wipe()
	nodes[0].createsNoCluster("name its surviving nodes")
}
