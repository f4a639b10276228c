//go:build system

package system

import (
	"crypto/tls"
	wire "encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// answers reports whether a port sends anything in return to a plaintext request.
func answers(addr string, request []byte) bool {
	conn, err := net.DialTimeout("tcp", addr, 10*time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	_, _ = conn.Write(request) // the read fails too
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err == nil
}

// plaintextPorts lists the ports of a machine that speak their protocol without TLS.
func (s *site) plaintextPorts(id int) (open []string) {
	s.t.Helper()
	apiVersions := []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0}
	// The handshake of node 9 of a cluster "c", which a node that reads it refuses in words.
	hello := []byte("RSMN\x00\x01\x00\x01\x00\x0e" + "\x01c\x00\x00\x00\x09\x01i\x00\x00\x00\x01\x00\x00")
	hello = wire.BigEndian.AppendUint32(hello, crc32.Checksum(hello, crc32.MakeTable(crc32.Castagnoli)))
	serves := func(url string) bool {
		status, _, _ := getAs(s.t, profile.Profile{}, url)
		return status == http.StatusOK
	}
	for name, ok := range map[string]bool{
		"kafka": answers(s.Kafka[id-1], apiVersions), "peer": answers(s.Peer[id-1], hello), "http": serves("http://" + s.HTTP[id-1] + "/healthz"),
		"etcd client": serves("http://" + s.etcdClient[id-1] + "/version"), "etcd peer": serves("http://" + s.etcdPeer[id-1] + "/version"),
	} {
		if ok {
			open = append(open, name)
		}
	}
	return open
}

func (s *site) refusesPlaintext(id int) {
	s.t.Helper()
	s.until(fmt.Sprintf("machine %d to refuse plaintext", id), func() error { // an etcd member moves to TLS after its node
		if open := s.plaintextPorts(id); len(open) > 0 {
			return fmt.Errorf("it answers at %v", open)
		}
		return nil
	})
}

// refusesStrangers checks machine 1 of a cluster with the built-in CA.
func (s *site) refusesStrangers() {
	s.t.Helper()
	dir := filepath.Join(s.Dir, "bob")
	s.admin("security", "certificate", "bob", "--dir", dir)
	s.admitsOnly(filepath.Join(dir, "cert.pem"), s.data(2, "security", "node.pem"))
}

// admitsOnly tries each port of machine 1 without a certificate, as a node of another CA, as a
// client without ACLs, and as a node. The last two are files with a certificate and its key.
func (s *site) admitsOnly(client, node string) {
	t := s.t
	t.Helper()
	embedded := []string{s.etcdPeer[0], s.etcdClient[0]}
	if s.externalEtcd {
		embedded = nil
	}
	urls := []string{s.HTTP[0] + "/nodes"}
	for _, addr := range embedded {
		urls = append(urls, addr+"/version")
		s.until("etcd to serve TLS at "+addr, func() error {
			_, _, err := getAs(t, profile.Profile{CA: s.adminProfile().CA, Cert: node, Key: node}, "https://"+addr+"/version")
			return err
		})
	}
	s.refusesPlaintext(1)
	foreign := enroll.Dir(t.TempDir())
	other, err := pki.NewAuthority("default", time.Now())
	if err == nil {
		err = foreign.IssueLocally(other, 2, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, cert := range []string{"", foreign.KeyPair(), client, node} {
		p := profile.Profile{CA: s.adminProfile().CA, Cert: cert, Key: cert}
		for _, url := range urls {
			if status, _, err := getAs(t, p, "https://"+url); (status == http.StatusOK) != (cert == node) {
				t.Errorf("with the certificate %q at %s: %d, %v", cert, url, status, err)
			}
		}
		if err := pingAs(t, p, s.Kafka[0]); (err == nil) != (cert == client || cert == node) {
			t.Errorf("with the certificate %q at the Kafka port: %v", cert, err)
		}
		if cert == node {
			continue
		}
		// With TLS 1.3 a client learns of the refusal at its first read.
		conn, err := tls.Dial("tcp", s.Peer[0], tlsOf(t, p))
		if err == nil {
			_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
			_, err = conn.Read(make([]byte, 1))
			conn.Close()
		}
		if err == nil || !strings.Contains(err.Error(), "remote error: tls") {
			t.Errorf("with the certificate %q at the peer port: %v", cert, err)
		}
	}
}
