// Package kafkacmd has the commands that speak the Kafka protocol: topic, group, produce and consume.
package kafkacmd
