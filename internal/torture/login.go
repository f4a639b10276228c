package torture

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/client/profile"
)

// login is the settings with which the load's Kafka clients connect. When the run gets a new one,
// each client closes its connections between two requests and starts anew, as an application does
// that is deployed again.
type login struct {
	profile profile.Profile // the zero value is plaintext
	users   atomic.Int64    // Kafka clients that are open
}

// OnNewClient implements kgo.HookNewClient.
func (l *login) OnNewClient(*kgo.Client) { l.users.Add(1) }

// OnClientClosed implements kgo.HookClientClosed.
func (l *login) OnClientClosed(*kgo.Client) { l.users.Add(-1) }

// logIn sets the profiles with which the run begins.
func (r *run) logIn() error {
	cluster, isLocal := r.target.(*local)
	if r.SecureWhileRunning && (!isLocal || cluster.cfg.Program == "" || cluster.cfg.Secure || !canFindDialer) {
		return errors.New("only a cluster of processes on Linux that is not secured yet can be secured while it runs")
	}
	secured := isLocal && cluster.cfg.Secure
	r.applications = secured || r.SecureWhileRunning
	if !secured {
		r.login.Store(&login{profile: r.Profile})
		return r.operateAs(r.Profile)
	}
	user, err := cluster.profile(loadUser)
	if err != nil {
		return err
	}
	r.login.Store(&login{profile: user})
	return r.operateAsAdmin(cluster)
}

// newClient returns a Kafka client, and the login that it uses.
func (r *run) newClient(opts ...kgo.Opt) (*kgo.Client, *login, error) {
	l := r.login.Load()
	open := func(ctx context.Context, addr string) (net.Conn, error) { return r.dialer.connect(ctx, "tcp", addr) }
	k, err := l.profile.Kafka(open, append(opts, kgo.WithHooks(l))...)
	return k, l, err
}

// current reports whether clients may go on with a login.
func (r *run) current(l *login) bool { return r.login.Load() == l }

// moveClients restarts all Kafka clients with a profile, and waits until none is left with the
// former one. main belongs to the caller.
func (r *run) moveClients(ctx context.Context, main *client, to profile.Profile) error {
	former := r.login.Swap(&login{profile: to})
	main.kafka()
	return r.until(ctx, r.Recovery+time.Minute, func() error {
		if n := former.users.Load(); n > 0 {
			return fmt.Errorf("%d clients still have their former settings", n)
		}
		return nil
	})
}

// operateAs sets the profile of the run's HTTP requests, which one goroutine makes.
func (r *run) operateAs(p profile.Profile) error {
	web, err := webClient(p, func(ctx context.Context, addr string) (net.Conn, error) { return r.target.dial(ctx, "tcp", addr) })
	if err != nil {
		return err
	}
	if r.web != nil {
		r.web.Close()
	}
	r.web, r.operatorProfile = web, p
	return nil
}

func webClient(p profile.Profile, open dial.Func) (*adminclient.Client, error) {
	cfg, err := p.TLSConfig()
	if err != nil {
		return nil, err
	}
	if cfg == nil {
		return adminclient.New(dial.HTTP(open)), nil
	}
	return adminclient.Secured(open, cfg, p.Authorization), nil
}
