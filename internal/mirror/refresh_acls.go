package mirror

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/mirror/acls"
)

const refreshTimeout = 3 * time.Second

// refreshACLs copies the restrictions since the controller's last round, because none follows once a promotion
// has begun. After a failure, the controller reports them as acl-not-followed.
func (s *Service) refreshACLs(ctx context.Context, name string) {
	m := s.opts.Store.View().Mirrors[name]
	if !m.ACLs || m.Paused || m.Promoted || m.Sealing() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	client, err := s.connect(ctx, m)
	if err == nil {
		defer client.Close()
		_, err = acls.Sync(ctx, client, s.opts.Store, name, m, nil, s.opts.Openness.Unnamed, s.opts.Audit)
	}
	if err != nil {
		s.opts.Logger.Warn("cannot copy ACLs before a promotion", "mirror", name, "err", err)
	}
}
