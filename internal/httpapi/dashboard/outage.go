package dashboard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

// outage says why the cluster could not answer a question. It names the nodes that are down.
func (d *Dashboard) outage(err error) string { return explainOutage(err, d.opts.Look().Nodes) }

func explainOutage(err error, nodes []health.Node) string {
	var down []string
	for _, n := range nodes {
		if !n.Alive {
			down = append(down, strconv.Itoa(int(n.Node.Node)))
		}
	}
	what := err.Error()
	if isSilence(err) {
		what = "the cluster did not respond"
	} else if errors.Is(err, kerr.LeaderNotAvailable) {
		what = "a partition has no leader"
	}
	switch len(down) {
	case 0:
		return what
	case 1:
		return fmt.Sprintf("node %s is down, and %s", down[0], what)
	}
	return fmt.Sprintf("%d of %d nodes are down (%.100s), and %s", len(down), len(nodes), strings.Join(down, ", "), what)
}

// isSilence reports whether an error says no more than that a response did not arrive.
func isSilence(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.As(err, new(net.Error))
}
