package access

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// A browser keeps a password for each node's address, and a page can make it forget only that of its own. So the
// cluster stores a user's latest logout, and each console ends a login that began before it.

// passwordLogoutLasts is how long a logout is stored, for a browser that stays open.
const passwordLogoutLasts = 30 * 24 * time.Hour

// passwordLogoutID takes the place of a token's id.
func passwordLogoutID(principal string) string {
	return fmt.Sprintf("password-%.16x", sha256.Sum256([]byte(principal)))
}

// LogOutPassword changes the caller's PasswordLogout on all nodes. The password stays valid.
func (g *Gate) LogOutPassword(ctx context.Context, c *auth.Caller) error {
	now := g.opts.Now()
	logout := auth.Logout{Principal: c.Principal, Expires: now.Add(passwordLogoutLasts).UTC()}
	return g.opts.LogOut(ctx, passwordLogoutID(c.Principal), logout, now)
}

// PasswordLogout identifies the caller's latest logout, or is "".
func (g *Gate) PasswordLogout(c *auth.Caller) string {
	policy := g.opts.Policy()
	if policy == nil {
		return ""
	}
	logout, found := policy.Logouts[passwordLogoutID(c.Principal)]
	if !found {
		return ""
	}
	return logout.Expires.Format(time.RFC3339Nano)
}
