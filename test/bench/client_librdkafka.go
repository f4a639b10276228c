//go:build cgo

package main

import (
	"context"
	"strings"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
)

// withC are the systems that need a C compiler to be built.
var withC = []system{{name: byLibrdkafka, start: startForLibrdkafka, version: librdkafkaVersion}}

func startForLibrdkafka(ctx context.Context, cfg *config, ps *processes) (*kafkaClient, error) {
	k, err := startNodes(ctx, cfg, ps, cfg.binary("raftsman"), 0, cfg.raftsmanFlags)
	if err != nil {
		return nil, err
	}
	k.otherProducer = k.librdkafkaProducer
	return k, nil
}

func librdkafkaVersion(context.Context, *config) (string, error) {
	_, version := kafka.LibraryVersion()
	return "librdkafka " + version, nil
}

type librdkafkaProducer struct {
	p        *kafka.Producer
	done     func(*message)
	reported chan struct{} // closed when there are no more reports
}

// librdkafkaProducer returns an idempotent producer with acks=all and without compression or linger.
func (k *kafkaClient) librdkafkaProducer(how producing) (producer, error) {
	p, err := kafka.NewProducer(&kafka.ConfigMap{
		"bootstrap.servers": strings.Join(k.addrs, ","), "enable.idempotence": true, "acks": "all", "linger.ms": 0,
		"log_level": 0, "go.delivery.report.fields": "none", "go.events.channel.size": 1 << 14, "go.produce.channel.size": 0,
	})
	if err != nil {
		return nil, err
	}
	lp := &librdkafkaProducer{p, how.done, make(chan struct{})}
	go lp.report()
	return lp, nil
}

func (p *librdkafkaProducer) report() {
	defer close(p.reported)
	for e := range p.p.Events() {
		if r, ok := e.(*kafka.Message); ok { // the others tell of connections
			m := r.Opaque.(*message)
			m.offset, m.err = int64(r.TopicPartition.Offset), r.TopicPartition.Error
			p.done(m)
		}
	}
}

func (p *librdkafkaProducer) send(m *message) {
	name := topic
	to := kafka.TopicPartition{Topic: &name, Partition: int32(m.partition)}
	if m.err = p.p.Produce(&kafka.Message{TopicPartition: to, Value: m.value, Opaque: m}, nil); m.err != nil {
		p.done(m)
	}
}

func (p *librdkafkaProducer) close() {
	p.p.Close()
	<-p.reported
}
