package nodehealth

import "time"

// Controller returns the node that clients should send changes to, or 0. A node that has lost etcd
// believes the peers that have not, because its own view may still name itself.
func (m *Monitor) Controller() (node int32) {
	if !m.Store.Connected() || m.Outdated() {
		for _, r := range m.slow.fresh(time.Now()) {
			node = max(node, r.Controller)
		}
	}
	if w := m.Store.View().Winner; node == 0 && w != nil {
		return w.Node
	}
	return node
}
