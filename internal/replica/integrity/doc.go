// Package integrity finds and repairs corrupt and lost segments, and compares the replicas of partitions.
package integrity
