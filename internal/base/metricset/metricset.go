// Package metricset registers several Prometheus collectors at once.
package metricset

import "github.com/prometheus/client_golang/prometheus"

// Register registers all of the collectors, or none if it fails. A nil r registers nothing.
func Register(r prometheus.Registerer, collectors ...prometheus.Collector) error {
	return new(Set).Register(r, collectors...)
}

// Set remembers collectors so that their owner can unregister them when it closes. The zero
// value is empty. A Set is not safe for concurrent use.
type Set struct{ undo []func() }

// Register registers the collectors and adds them to the set. If one fails, the whole set is
// unregistered. A nil r registers nothing.
func (s *Set) Register(r prometheus.Registerer, collectors ...prometheus.Collector) error {
	if r == nil {
		return nil
	}
	for _, c := range collectors {
		if err := r.Register(c); err != nil {
			s.Unregister()
			return err
		}
		s.undo = append(s.undo, func() { r.Unregister(c) })
	}
	return nil
}

// Unregister unregisters the set's collectors and empties it.
func (s *Set) Unregister() {
	for _, undo := range s.undo {
		undo()
	}
	s.undo = nil
}
