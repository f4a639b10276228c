package tlsnet

import (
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
