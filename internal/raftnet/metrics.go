package raftnet

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
)

type metrics struct {
	registered metricset.Set
	classes    [Bulk + 1]classMetrics
	bytes      *prometheus.CounterVec
	frames     *prometheus.CounterVec
	conns      *prometheus.GaugeVec
	dials      *prometheus.CounterVec
	dropped    *prometheus.CounterVec
	up         *prometheus.GaugeVec
	rtt        *prometheus.HistogramVec
}

// classMetrics are the metrics of one class of connections, looked up once.
type classMetrics struct {
	sentBytes, receivedBytes   prometheus.Counter
	sentFrames, receivedFrames prometheus.Counter
	connections, lanes         prometheus.Gauge
}

// newMetrics makes the metrics and registers them if r is not nil.
func newMetrics(r prometheus.Registerer) (*metrics, error) {
	name := func(s string) prometheus.Opts {
		return prometheus.Opts{Namespace: "raftsman", Subsystem: "raftnet", Name: s}
	}
	counter := func(n, help string, labels ...string) *prometheus.CounterVec {
		o := prometheus.CounterOpts(name(n))
		o.Help = help
		return prometheus.NewCounterVec(o, labels)
	}
	gauge := func(n, help string, labels ...string) *prometheus.GaugeVec {
		o := prometheus.GaugeOpts(name(n))
		o.Help = help
		return prometheus.NewGaugeVec(o, labels)
	}
	m := &metrics{
		bytes:   counter("bytes_total", "Bytes of frames, by class of connection and direction.", "class", "direction"),
		frames:  counter("frames_total", "Frames, by class of connection and direction.", "class", "direction"),
		conns:   gauge("connections", "Open connections, dialled and accepted.", "class"),
		dials:   counter("dials_total", "Dials to peers by result: ok, failed or refused.", "result"),
		dropped: counter("dropped_total", "Requests that were rejected before they reached raft.", "reason"),
		up:      gauge("peer_up", "1 while the peer responds to pings.", "node"),
		rtt: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "raftsman", Subsystem: "raftnet", Name: "ping_rtt_seconds", Help: "Time from ping to pong.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2.5, 11),
		}, []string{"node"}),
	}
	for c := range m.classes {
		class := Class(c).String()
		m.classes[c] = classMetrics{
			sentBytes: m.bytes.WithLabelValues(class, "sent"), receivedBytes: m.bytes.WithLabelValues(class, "received"),
			sentFrames: m.frames.WithLabelValues(class, "sent"), receivedFrames: m.frames.WithLabelValues(class, "received"),
			connections: m.conns.WithLabelValues(class), lanes: m.conns.WithLabelValues(Lane.String()),
		}
	}
	if err := m.registered.Register(r, m.bytes, m.frames, m.conns, m.dials, m.dropped, m.up, m.rtt); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	return m, nil
}

func (m *metrics) class(c Class) *classMetrics { return &m.classes[c] }

// countDial counts an attempt to connect, by its error.
func (m *metrics) countDial(err error) {
	result := "ok"
	if _, refused := errors.AsType[*refusedError](err); refused {
		result = "refused"
	} else if err != nil {
		result = "failed"
	}
	m.dials.WithLabelValues(result).Inc()
}

func (m *metrics) drop(reason string) { m.dropped.WithLabelValues(reason).Inc() }

// peerMetrics are those of one peer.
type peerMetrics struct {
	up  prometheus.Gauge
	rtt prometheus.Observer
}

func (m *metrics) peer(node int32) peerMetrics {
	label := strconv.Itoa(int(node))
	return peerMetrics{up: m.up.WithLabelValues(label), rtt: m.rtt.WithLabelValues(label)}
}

func (m *metrics) forget(node int32) {
	label := strconv.Itoa(int(node))
	m.up.DeleteLabelValues(label)
	m.rtt.DeleteLabelValues(label)
}

func (p peerMetrics) pong(rtt time.Duration) { p.rtt.Observe(rtt.Seconds()) }
