package broker

import (
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/delivery"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/share"
)

// shareDelivery implements backend.Shares.
type shareDelivery struct {
	b        *Broker
	service  *delivery.Service
	settings func(group string) share.Settings
}

// Shares adapts a delivery service to the broker's partitions.
func (b *Broker) Shares(service *delivery.Service, settings func(group string) share.Settings) backend.Shares {
	return shareDelivery{b, service, settings}
}

func (d shareDelivery) Begin(p backend.Partition, group string) (bool, error) {
	local, open := p.(localPartition)
	if !open {
		return false, kerr.NotLeaderForPartition
	}
	begun, err := d.service.Begin(local.p, group)
	return begun, kafkaError(err)
}

func (d shareDelivery) Acquire(p backend.Partition, f delivery.Fetch) (delivery.Acquired, error) {
	local, open := p.(localPartition)
	if !open {
		return delivery.Acquired{}, kerr.NotLeaderForPartition
	}
	got, err := d.service.Acquire(local.p, f)
	return got, kafkaError(err)
}

func (d shareDelivery) Acknowledge(p backend.Partition, group, member string, acks []share.Ack) func() error {
	local, open := p.(localPartition)
	if !open {
		return func() error { return kerr.NotLeaderForPartition }
	}
	wait := d.service.Acknowledge(local.p, group, member, acks)
	return func() error { return kafkaError(wait()) }
}

func (d shareDelivery) Release(group, member string) { d.service.Release(group, member) }

func (d shareDelivery) LockDuration(group string) time.Duration {
	return d.settings(group).LockDuration
}

func (d shareDelivery) MaxSessions() int {
	e, _ := d.b.configs(d.b.Store.View()).Broker("group.share.max.share.sessions")
	n, _ := strconv.Atoi(e.Value) // it was validated
	return n
}
