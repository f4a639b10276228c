package kafka

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

var aliceLogin = scram.Auth{User: "alice", Pass: alicePassword}

func (c *rawClient) handshake(mechanism string) error {
	c.t.Helper()
	return kerr.ErrorForCode(ask[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Mechanism: mechanism}, 1).ErrorCode)
}

// logIn returns how long the login lasts.
func (c *rawClient) logIn(m sasl.Mechanism) (lifetime time.Duration, err error) {
	c.t.Helper()
	if err := c.handshake(m.Name()); err != nil {
		return 0, err
	}
	session, message, err := m.Authenticate(c.t.Context(), "")
	for done := false; err == nil && !done; {
		resp := ask[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}, 1)
		if lifetime, err = time.Duration(resp.SessionLifetimeMillis)*time.Millisecond, kerr.ErrorForCode(resp.ErrorCode); err == nil {
			done, message, err = session.Challenge(resp.SASLAuthBytes)
		}
	}
	return lifetime, err
}

func (r *rig) dialAsAlice() *rawClient {
	r.t.Helper()
	c := r.dial()
	if _, err := c.logIn(aliceLogin.AsSha256Mechanism()); err != nil {
		r.t.Fatal(err)
	}
	return c
}

func (c *rawClient) served() { ask[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 1) }

func (c *rawClient) refused() {
	c.t.Helper()
	c.send(kmsg.NewPtrMetadataRequest(), 1)
	c.closed()
}

// patientWithStrangers leaves the login timeout out of a test.
func patientWithStrangers(o *Options) {
	secure(false)(o)
	o.Limits.LoginTimeout = time.Hour
}

func TestSecurityDisabled(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Access = newMemAccess() })
	c := r.dial()
	created := ask[*kmsg.CreateACLsResponse](c, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{readCreation("User:bob")}}, 3)
	deleted := ask[*kmsg.DeleteACLsResponse](c, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{anyACL()}}, 3)
	wantCode(t, "describe", ask[*kmsg.DescribeACLsResponse](c, describeAllACLs(), 3).ErrorCode, kerr.SecurityDisabled)
	wantCode(t, "create", created.Results[0].ErrorCode, kerr.SecurityDisabled)
	wantCode(t, "delete", deleted.Results[0].ErrorCode, kerr.SecurityDisabled)
	if got := storedACLs(r); len(got) != 1 || got[0] != aliceReads {
		t.Errorf("the ACLs have changed: %v", got)
	}
	if err := c.handshake("SCRAM-SHA-256"); !errors.Is(err, kerr.IllegalSaslState) {
		t.Errorf("SaslHandshake: %v", err)
	}
	// Users can be created before security is turned on.
	accessCases[51].check(t, r, 0, ask[kmsg.Response](c, accessCases[51].request(r, 0), 0))
}

func TestLoginOutOfOrder(t *testing.T) {
	t.Parallel()
	r := newRig(t, secure(true))
	for name, c := range map[string]struct {
		before    func(*rawClient)
		mechanism string
		want      error
	}{
		"a password without TLS":     {func(*rawClient) {}, "PLAIN", kerr.UnsupportedSaslMechanism},
		"a second handshake":         {func(c *rawClient) { _ = c.handshake("SCRAM-SHA-256") }, "SCRAM-SHA-256", kerr.IllegalSaslState},
		"after an anonymous request": {(*rawClient).served, "SCRAM-SHA-256", kerr.IllegalSaslState},
	} {
		client := r.dial()
		c.before(client)
		if err := client.handshake(c.mechanism); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		client.closed()
	}
	begun := r.dial()
	if err := begun.handshake("SCRAM-SHA-256"); err != nil {
		t.Fatal(err)
	}
	begun.refused()
}

// KIP-368.
func TestLoggingInAgain(t *testing.T) {
	t.Parallel()
	var passed atomic.Int64
	start := time.Now()
	now := func() time.Time { return start.Add(time.Duration(passed.Load())) }
	r := newRig(t, func(o *Options) {
		store := newMemAccess()
		store.policy.Users["bob"] = aliceUser()
		gate, err := access.New(access.Options{Policy: store.Policy, MaxSession: time.Hour, Now: now, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		o.Gate, o.Authenticator, o.Clock, o.Limits.LoginTimeout = gate, gate, now, time.Hour
	})
	lapsed, renewed, late := r.dialAsAlice(), r.dialAsAlice(), r.dialAsAlice()
	again := func(c *rawClient) {
		if lifetime, err := c.logIn(aliceLogin.AsSha256Mechanism()); err != nil || lifetime != time.Hour {
			t.Fatalf("the new login lasts %v: %v", lifetime, err)
		}
	}
	passed.Store(int64(time.Hour - time.Second))
	lapsed.served()
	again(renewed)
	passed.Store(int64(time.Hour))
	lapsed.refused()
	renewed.served()
	again(late) // an idle client may renew after the end
	late.served()

	for name, m := range map[string]sasl.Mechanism{
		"another user":      scram.Auth{User: "bob", Pass: alicePassword}.AsSha256Mechanism(),
		"another mechanism": aliceLogin.AsSha512Mechanism(),
		"a wrong password":  scram.Auth{User: "alice", Pass: "wrong"}.AsSha256Mechanism(),
	} {
		c := r.dialAsAlice()
		if _, err := c.logIn(m); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s: %v", name, err)
		}
		c.closed()
	}
}

// The connection ends at the head of a frame: nothing waits for its body.
func TestFramesBeforeLoginAreSmall(t *testing.T) {
	t.Parallel()
	r := newRig(t, patientWithStrangers)
	head := func(req kmsg.Request, version int16) []byte {
		frame := frameOf(req, version, 1)
		binary.BigEndian.PutUint32(frame, 512<<10+1)
		return frame
	}
	for _, frame := range [][]byte{
		head(kmsg.NewPtrApiVersionsRequest(), 0), head(kmsg.NewPtrSASLHandshakeRequest(), 1), head(kmsg.NewPtrSASLAuthenticateRequest(), 1),
		head(kmsg.NewPtrProduceRequest(), 9),
	} {
		c := r.dial()
		c.write(frame)
		c.closed()
	}
	bare := r.dial()
	wantCode(t, "handshake", ask[*kmsg.SASLHandshakeResponse](bare, &kmsg.SASLHandshakeRequest{Mechanism: "SCRAM-SHA-256"}, 0).ErrorCode, nil)
	bare.write(binary.BigEndian.AppendUint32(nil, 512<<10+1))
	bare.closed()

	resp := ask[*kmsg.ProduceResponse](r.dialAsAlice(), produceReq("t", [16]byte{}, 0, -1, testBatch(600<<10)), 9)
	wantCode(t, "a large frame after the login", resp.Topics[0].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed)
}

func TestTimeBeforeLoginIsBounded(t *testing.T) {
	t.Parallel()
	r := newRig(t, func(o *Options) {
		secure(false)(o)
		o.Limits.LoginTimeout = 50 * time.Millisecond
	})
	r.dial().closed()
	// Requests that need no login do not prolong it.
	chatty := r.dial()
	testwait.True(t, "the connection ends", func() bool {
		_, err := chatty.nc.Write(frameOf(kmsg.NewPtrApiVersionsRequest(), 0, 1))
		return err != nil
	})
}

// Connections that have not logged in take no place from a user, and give theirs to one.
func TestStrangersGiveWay(t *testing.T) {
	t.Parallel()
	r := newRig(t, func(o *Options) {
		patientWithStrangers(o)
		o.Limits.MaxConnections = 4
	})
	first := r.dialAsAlice()
	first.served()
	for range 3 + r.srv.newcomers.Size() {
		ask[*kmsg.ApiVersionsResponse](r.dial(), kmsg.NewPtrApiVersionsRequest(), 0)
	}
	testwait.True(t, "a stranger has been idle", func() bool {
		return slices.ContainsFunc(r.srv.open(), func(c *conn) bool {
			return c.login.caller.Load() == nil && c.Standing(time.Now()).Idle > 3*fair.KafkaNewcomers.Stale
		})
	})
	r.dialAsAlice().served()
	first.served()
}

// FuzzLogin is FuzzConn for a client that has to log in, and has no password.
func FuzzLogin(f *testing.F) {
	first := []byte("n,,n=alice,r=nonce")
	for version := range int16(2) {
		handshake := frameOf(&kmsg.SASLHandshakeRequest{Mechanism: auth.ScramSHA256}, version, 1)
		message := append(binary.BigEndian.AppendUint32(nil, uint32(len(first))), first...)
		if version > 0 {
			message = frameOf(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: first}, 2, 2)
		}
		f.Add(slices.Concat(handshake, message, frameOf(produceReq("t", [16]byte{}, 0, -1, testBatch(10)), 9, 3)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, back := pipeServer(t)
		secure(false)(&s.opts)
		serveBytes(s, data)
		if stored := len(back.part("t", 0).batches); stored != 0 || s.connections.Stats().Used != 0 {
			t.Errorf("%d batches were stored, and %d connections are still counted", stored, s.connections.Stats().Used)
		}
	})
}
