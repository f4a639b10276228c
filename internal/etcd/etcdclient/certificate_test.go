package etcdclient

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestExpiredClientCertificateIsReported(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	cert, file := server.Certificate(), filepath.Join(t.TempDir(), "cert.pem")
	expect.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), 0o600))
	for _, late := range []time.Duration{-time.Second, time.Second} {
		c := &Client{opts: Options{Target: Target{Cert: file}, Now: func() time.Time { return cert.NotAfter.Add(late) }}}
		expect.That(c.CheckCertificate() != nil).Is(t, late > 0)
	}
}
