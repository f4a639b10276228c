package etcdmember

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// etcd reads its certificate at each handshake, but its CAs only at its start. So a member
// restarts within the process when the CAs change, restartGap after the member before it.
const restartGap = 4 * time.Second

// TLS secures an embedded etcd. Both of its ports admit only certificates that have Name.
type TLS struct {
	Keyring     *tlsnet.Keyring
	KeyPair, CA string // files with the keyring's content
	Name        string // see pki.EtcdName
	// Plaintext keeps HTTP on both ports while a cluster is being secured. The client port then
	// takes TLS too, and the member can reach peers that have moved to it.
	Plaintext bool
	// Admit may refuse the verified certificate of a client, of a peer, or of a member that the node connects to.
	// It is optional.
	Admit func(*x509.Certificate) error
}

func (t *TLS) strict() bool { return t != nil && !t.Plaintext }

// Check refuses a certificate that etcd would refuse. t may be nil.
func (t *TLS) Check() error {
	if t != nil && t.Keyring.Material().Leaf.VerifyHostname(t.Name) != nil {
		return fmt.Errorf("with the embedded etcd, --tls-cert needs the subject alternative name DNS:%s", t.Name)
	}
	return nil
}

// Apply secures a member's configuration, whose URLs say where TLS is used. t may be nil.
func (t *TLS) Apply(cfg *embed.Config) {
	if t == nil {
		return
	}
	cfg.ClientTLSInfo = transport.TLSInfo{
		CertFile: t.KeyPair, KeyFile: t.KeyPair, TrustedCAFile: t.CA, ClientCertAuth: true, AllowedHostnames: []string{t.Name}, MinVersion: tls.VersionTLS12,
	}
	readKeyWithCertificate(&cfg.ClientTLSInfo)
	// Peers know each other by Name, so that a node can change its address.
	cfg.PeerTLSInfo = cfg.ClientTLSInfo
	cfg.PeerTLSInfo.ServerName, cfg.PeerTLSInfo.SkipClientSANVerify = t.Name, true
	if t.Admit != nil {
		cfg.GRPCAdditionalServerOptions = t.interceptors()
	}
	if client := cfg.ListenClientUrls[0]; client.Scheme == "http" {
		client.Scheme = "https"
		cfg.ListenClientUrls = append(cfg.ListenClientUrls, client)
	}
}

// readKeyWithCertificate makes etcd take the certificate and the key from one read of their file.
// By default it reads the file for each, so a renewal in between fails a handshake, the listener or
// the start. etcd does not export the hook; a version without it keeps the default.
func readKeyWithCertificate(info *transport.TLSInfo) {
	parse := reflect.ValueOf(func(both, _ []byte) (tls.Certificate, error) { return tls.X509KeyPair(both, both) })
	if hook := reflect.ValueOf(info).Elem().FieldByName("parseFunc"); hook.IsValid() && hook.Type() == parse.Type() {
		reflect.NewAt(hook.Type(), hook.Addr().UnsafePointer()).Elem().Set(parse)
	}
}

// DialOptions have an etcd client use TLS as the node does, whatever scheme its endpoints have.
func (t *TLS) DialOptions(open dial.Func) []grpc.DialOption {
	if t == nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(t.dial(open, "h2"))}
}

func (t *TLS) dial(open dial.Func, protocols ...string) dial.Func {
	if open == nil {
		open = dial.TCP(0)
	}
	if t == nil {
		return open
	}
	return t.admitMembers(t.Keyring.Dial(open, tlsnet.Target{Plaintext: t.Plaintext, Protocols: protocols}))
}

// Secure is called before anything is started, and after Discard. nil is no TLS.
func (m *Membership) Secure(t *TLS) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tls = t
	m.peerTLS.Store(t != nil && m.record.PeerTLS || t.strict() && m.record.Member == "")
}

// TrustsCurrentCAs is false until the member has restarted with the node's CAs.
func (m *Membership) TrustsCurrentCAs() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tls == nil || m.trusted == nil || bytes.Equal(m.trusted, m.tls.Keyring.Material().Bundle)
}

// followCAs restarts the member when its turn has come. since is when the change was noticed.
func (m *Membership) followCAs(since *time.Time) error {
	if m.TrustsCurrentCAs() || !m.running() {
		*since = time.Time{}
		return nil
	}
	if since.IsZero() {
		*since = time.Now()
	}
	r, _ := m.Record()
	turn := max(slices.IndexFunc(r.Endpoints, m.isHere), 0)
	if onDisk, _ := os.ReadFile(m.tls.CA); time.Since(*since) < time.Duration(turn)*restartGap || !bytes.Equal(onDisk, m.tls.Keyring.Material().Bundle) {
		return nil
	}
	m.log.Info("restarting this node's etcd member, because the trusted CAs have changed")
	return m.reopen()
}

// movePeerToTLS changes the member's peer URL while etcd has a quorum, and only then its listener.
func (m *Membership) movePeerToTLS(ctx context.Context, cli *clientv3.Client, id uint64) error {
	secured := m.url(m.cfg.PeerPort, true)
	if _, err := cli.MemberUpdate(ctx, id, []string{secured.String()}); err != nil {
		return fmt.Errorf("move this node's etcd member to TLS: %w", err)
	}
	m.peerTLS.Store(true)
	if err := m.update(func(*Record) {}); err != nil {
		return err
	}
	m.log.Info("restarting this node's etcd member with TLS between members")
	return m.reopen()
}

func (m *Membership) reopen() error {
	m.stop()
	r, _ := m.Record()
	if err := m.start(embed.ClusterStateFlagExisting, r.Member+"="+m.peerURLText()); err != nil {
		return fmt.Errorf("%w: %w", errNotRestarted, err)
	}
	return nil
}

// errNotRestarted ends Run: upkeep would take the member for lost, and replace it.
var errNotRestarted = errors.New("this node's etcd member did not restart")
