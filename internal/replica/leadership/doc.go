// Package leadership transfers leaderships: back to preferred leaders, and away from a node that stops
// or is excluded.
package leadership
