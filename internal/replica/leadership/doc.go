// Package leadership transfers leaderships: back to preferred leaders, and away from a node that stops,
// is excluded, is cut off, lacks tiered storage, cannot read a segment or has stepped aside.
package leadership
