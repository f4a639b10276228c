// Package leadership transfers leaderships: back to preferred leaders, and away from a node that stops,
// is excluded, is cut off or lacks tiered storage.
package leadership
