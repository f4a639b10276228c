// Package record reads, checks and writes Kafka record batches (magic 2).
package record
