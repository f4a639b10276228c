package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
)

// revokeFault revokes another user, so that nodes which were added or restarted have its connections too.
func (a *accessProber) revokeFault(ctx context.Context) fault {
	return fault{name: "revoke-user", alone: true, begin: func(context.Context, *rand.Rand) (string, func() error, error) {
		return "with open connections", nil, a.revokeUser(ctx)
	}}
}

// revokeUser creates a user, has every node serve it, and deletes it. Its ACL and its connections remain.
func (a *accessProber) revokeUser(ctx context.Context) error {
	a.users++
	name := fmt.Sprint("revoked-", a.users)
	for _, args := range [][]string{
		{"user", "create", name, "--client-dir", a.cluster.clientDir(name)},
		{"acl", "create", "--allow", "User:" + name, "--cluster", "--operation", "describe"},
	} {
		if _, err := a.cluster.command(ctx, args...); err != nil {
			return err
		}
	}
	user, err := a.cluster.profile(name)
	if err != nil {
		return err
	}
	kept := map[nodePort]*keptConn{}
	defer func() { closeKept(kept) }()
	ports := slices.DeleteFunc(a.ports(), func(p nodePort) bool { return p.protocol.nodesOnly })
	for _, port := range ports {
		if err := a.until(ctx, a.Recovery, func() error {
			conn, err := a.open(ctx, port, user)
			if err == nil {
				kept[port] = &keptConn{Conn: conn, pid: a.cluster.net.pidOf(port.node.id)}
			}
			return err
		}); err != nil {
			return fmt.Errorf("%s does not serve a new user over %s: %w", port.node, port.protocol.name, err)
		}
	}
	if _, err := a.cluster.command(ctx, "user", "delete", name, "--yes"); err != nil {
		return err
	}
	// Each node learns of the deletion from etcd. The round reports one that has not done so in time.
	_ = a.until(ctx, startTime, func() error {
		ports = slices.DeleteFunc(ports, func(p nodePort) bool {
			return p.protocol.logIn == nil || errors.Is(a.attempt(ctx, p, user), errRefused)
		})
		if len(ports) > 0 {
			return errors.New("the user can still log in")
		}
		return nil
	})
	a.roundMu.Lock()
	a.revoked, a.kept, kept = user, kept, a.kept
	a.roundMu.Unlock()
	a.round(ctx)
	return nil
}

func closeKept(conns map[nodePort]*keptConn) {
	for _, conn := range conns {
		conn.Close()
	}
}
