package check

import (
	"cmp"
	"slices"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// Access counts one client's attempts at one port of all nodes. Those that were neither refused nor served
// got no clear answer, as from a paused node.
type Access struct {
	Port     string `json:"port"`
	Client   string `json:"client"`
	Attempts int    `json:"attempts"`
	Refused  int    `json:"refused"`
	Served   int    `json:"served"`
}

func (c *Checker) endAccess(op *pending, e history.Event) {
	row := Access{Port: op.Text, Client: op.Client}
	i, found := slices.BinarySearchFunc(c.report.Access, row, func(a, b Access) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Client, b.Client))
	})
	if !found {
		c.report.Access = slices.Insert(c.report.Access, i, row)
	}
	count := &c.report.Access[i]
	count.Attempts++
	switch e.Is {
	case history.Failed:
		count.Refused++
	case history.OK:
		count.Served++
		if op.Client != history.Control {
			c.violate("unauthorized-access", op, e.T, -1, "node %d served it over %s", op.Node, op.Text)
		}
	}
}

// unprovenPorts returns the ports that never served the control. Their refusals prove nothing.
func (r *Report) unprovenPorts() (ports []string) {
	for _, a := range r.Access {
		if a.Client == history.Control && a.Served == 0 {
			ports = append(ports, a.Port)
		}
	}
	return ports
}
