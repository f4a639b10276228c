package tlsnet

import (
	"log/slog"
	"net"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Metric exports Material.Expires and Material.Expiries.
func (k *Keyring) Metric() prometheus.Collector {
	own := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raftsman_tls_certificate_expiry_seconds", Help: "When the TLS certificate or its CA expires, in seconds since 1970.",
	}, func() float64 { return float64(k.Material().Expires.Unix()) })
	expiry := prometheus.NewDesc("raftsman_tls_file_expiry_seconds",
		"When the certificate in a file that needs renewal first expires, in seconds since 1970.", []string{"file"}, nil)
	lifetime := prometheus.NewDesc("raftsman_tls_file_lifetime_seconds",
		"The whole lifetime of the certificate in a file that needs renewal first.", []string{"file"}, nil)
	return prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		own.Collect(out)
		for _, e := range k.Material().Expiries {
			file := strings.ToValidUTF8(e.File, "?")
			out <- prometheus.MustNewConstMetric(expiry, prometheus.GaugeValue, float64(e.Certificate.NotAfter.Unix()), file)
			out <- prometheus.MustNewConstMetric(lifetime, prometheus.GaugeValue, e.lifetime().Seconds(), file)
		}
	})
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
