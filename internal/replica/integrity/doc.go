// Package integrity finds and repairs corrupt segments, and compares the replicas of partitions.
package integrity
