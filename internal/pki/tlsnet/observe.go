package tlsnet

import (
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"
)

// Metric exports Material.Expires.
func (k *Keyring) Metric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raftsman_tls_certificate_expiry_seconds", Help: "When the TLS certificate or its CA expires, in seconds since 1970.",
	}, func() float64 { return float64(k.Material().Expires.Unix()) })
}

// WarnIfExposed is for a process without security. It logs the listeners that other machines can reach.
func WarnIfExposed(log *slog.Logger, listeners ...net.Listener) {
	var exposed []string
	for _, ln := range listeners {
		if addr, ok := ln.Addr().(*net.TCPAddr); ok && !addr.IP.IsLoopback() {
			exposed = append(exposed, addr.String())
		}
	}
	if len(exposed) > 0 {
		log.Warn("security is off: anyone who reaches these ports can read, write and delete everything",
			"do", "see docs/operations/security.md", "addrs", exposed)
	}
}
