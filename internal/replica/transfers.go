package replica

import (
	"slices"
	"time"
)

// briefPause is how long a move may wait for room before the controller hears of it, and may take it back.
const briefPause = 20 * time.Second

// Stored returns the bytes of all open replicas, including those that are on their way in.
func (r *Manager) Stored() (bytes int64) {
	for _, o := range r.Replicas() {
		bytes += o.Size() + o.Transfer().Staged
	}
	return bytes
}

// Staged returns the bytes that unfinished snapshot transfers have received.
func (r *Manager) Staged() (bytes int64) {
	for _, o := range r.Replicas() {
		bytes += o.Transfer().Staged
	}
	return bytes
}

// paused returns cluster.NodeStatus.Paused.
func (r *Manager) paused() (replicas []uint64) {
	for _, o := range r.Replicas() {
		if o.Transfer().Paused >= briefPause && o.Group().Arriving() {
			replicas = append(replicas, o.ID)
		}
	}
	slices.Sort(replicas)
	return replicas
}
