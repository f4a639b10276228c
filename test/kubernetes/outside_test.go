//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestOutside has a producer that can reach only the node ports, and no address inside Kubernetes.
func TestOutside(t *testing.T) {
	r := newRelease(t)
	r.helm("install", releaseName, chart, localValues, "--wait",
		"--set=listeners.outside.port=9094,listeners.outside.service.type=NodePort,listeners.outside.service.firstNodePort=31000")
	r.connect()
	var addrs []string
	for ordinal := range r.replicas {
		addrs = append(addrs, fmt.Sprint(r.get("pod/"+podName(ordinal), "{.status.hostIP}"), ":", 31000+ordinal))
	}
	dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: time.Second}, Config: &tls.Config{RootCAs: r.roots}}
	inside := r.login
	r.login = []kgo.Opt{kgo.SeedBrokers(addrs...), inside[2], kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !slices.Contains(addrs, addr) {
			t.Errorf("the client is sent to %s", addr)
		}
		return dialer.DialContext(ctx, network, addr)
	})}
	r.createTopic("outside", 3)
	r.startProducer("outside", recommendedSettings[1:]...) // the dialer has the timeout
	r.login = inside
	r.awaitLeaders("outside")
	r.roll("rolling update", func() { r.upgrade("image.tag=new") })
}
