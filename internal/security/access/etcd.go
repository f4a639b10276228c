package access

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// EtcdGuard applies the deny file to the embedded etcd. It reads the file itself, because etcd
// starts before the node has a Gate. It is safe for concurrent use.
type EtcdGuard struct {
	file, cluster string
	rules         pki.MappingRules
	denied        atomic.Pointer[[]string]

	reading sync.Mutex
	readAt  time.Time
}

// NewEtcdGuard returns a guard that has read the deny file.
func NewEtcdGuard(denyFile, cluster string, rules pki.MappingRules) *EtcdGuard {
	g := &EtcdGuard{file: denyFile, cluster: cluster, rules: rules}
	g.denied.Store(new([]string))
	g.refresh()
	return g
}

func (g *EtcdGuard) refresh() {
	if !g.reading.TryLock() { // a slow disk delays only one request
		return
	}
	defer g.reading.Unlock()
	if time.Since(g.readAt) < denyFilePoll {
		return
	}
	g.readAt = time.Now()
	principals, _ := loadDenyFile(g.file, *cmp.Or(g.denied.Load(), new([]string))) // the Gate reports an error
	g.denied.Store(&principals)
}

// Admit refuses a verified certificate whose holder is in the deny file: a node by its id, and a
// client by its subject in either spelling, its mapped name or its common name.
func (g *EtcdGuard) Admit(cert *x509.Certificate) error {
	g.refresh()
	denied := *g.denied.Load()
	if len(denied) == 0 {
		return nil
	}
	id := pki.IdentityOf(cert, g.cluster)
	names := []string{id.Principal()}
	if id.Role == auth.Client {
		subject := pki.DistinguishedName(cert)
		mapped, _ := g.rules.Apply(subject)
		names = []string{auth.UserPrefix + subject, auth.UserPrefix + pki.LegacyName(cert), auth.UserPrefix + mapped, auth.UserPrefix + cert.Subject.CommonName}
	}
	for _, name := range names {
		if _, found := slices.BinarySearch(denied, name); found {
			return fmt.Errorf("%s is in the deny file", name)
		}
	}
	return nil
}
