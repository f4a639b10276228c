package clients

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/test/clients/agent"
)

var mechanisms = []string{agent.ScramSHA256, agent.ScramSHA512, agent.Plain, agent.OAuthBearer, certificate}

// withoutTokens are the clients that cannot send a signed token.
var withoutTokens = []string{"kafka-go", "kcat", "rsyslog"}

// refusalsOf returns what the client tells its user, in an error or in its log, about a failed login
// and about a topic without an ACL. Where it tells nothing, the pattern is nil.
func refusalsOf(client string) (login, topic *regexp.Regexp) {
	switch client {
	case "rsyslog":
		return nil, nil
	case "python-kafka":
		// It logs in with SaslHandshake version 0, which has no error message. It drops the error
		// of a Metadata response that has one topic.
		return regexp.MustCompile(`<authenticating>.*Error receiving reply`), nil
	}
	return regexp.MustCompile(`(?i)authentication.?(failed|error)`),
		regexp.MustCompile(`(?i)topic.?authorization.?failed|not authorized to access this topic`)
}

// TestSecurity has every client log in with every mechanism that it supports. It must produce
// and consume with the least ACLs, and report a wrong secret and a missing ACL if it can.
func TestSecurity(t *testing.T) {
	s := startSecured(t)
	const forbidden = "forbidden"
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.create(ctx, forbidden, 1); err != nil {
		t.Fatal(err)
	}
	for _, client := range selected() {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			prepare(t, client)
			try := func(name, topic string, f feature) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
					defer cancel()
					if err := f(ctx, trial{cluster: s.cluster, client: client, topic: topic, group: topic}); err != nil {
						t.Error(err)
					}
				})
			}
			badLogin, noACL := refusalsOf(client)
			for _, mechanism := range mechanisms {
				if mechanism == agent.OAuthBearer && slices.Contains(withoutTokens, client) {
					continue
				}
				topic := granted + client + "-" + mechanism
				try(mechanism, topic, roundTrip(s.login(mechanism, writer), s.login(mechanism, reader)))
				switch wrong := s.login(mechanism, writer); {
				case mechanism == certificate || badLogin == nil:
				case mechanism == agent.OAuthBearer:
					wrong.Secret = s.issuer.token(writer, -time.Hour)
					try("expired token", topic, refused(wrong, badLogin))
				default:
					wrong.Secret = "wrong"
					try(mechanism+" with a wrong password", topic, refused(wrong, badLogin))
				}
			}
			if noACL != nil {
				try("no ACL", forbidden, refused(s.login(certificate, writer), noACL))
			}
		})
	}
}

func (tr trial) produceAs(login agent.Login) agent.Job {
	return tr.with("produce", func(j *agent.Job) {
		j.Login, j.Records = login, []agent.Record{{Value: []byte("first")}, {Value: []byte("second")}}
		j.Idempotent = tr.client != "kafka-go" && tr.client != "python-kafka" // they have no idempotent producer
	})
}

// roundTrip has the client produce with one login, and consume in a group and commit with another.
func roundTrip(producer, consumer agent.Login) feature {
	return func(ctx context.Context, tr trial) error {
		if err := tr.create(ctx, tr.topic, 1); err != nil {
			return err
		}
		sent := tr.produceAs(producer)
		if _, err := tr.do(ctx, sent); err != nil {
			return fmt.Errorf("produce: %w", err)
		}
		if tr.client == "rsyslog" {
			tr.client = "franz-go" // rsyslog only produces
		}
		m, err := tr.member(tr.with("member", func(j *agent.Job) { j.Login = consumer }))
		if err != nil {
			return err
		}
		defer m.kill()
		err = until(ctx, func() error {
			offsets, err := tr.adm.FetchOffsets(ctx, tr.group)
			if o, _ := offsets.Lookup(tr.topic, 0); err == nil && o.At != int64(len(sent.Records)) {
				err = fmt.Errorf("the committed offset is %d; the member wrote: %s", o.At, tail(m.stderr.String()))
			}
			return err
		})
		if err != nil {
			return err
		}
		if _, err := m.leave(ctx); err != nil {
			return fmt.Errorf("leave: %w", err)
		}
		got := m.seen()
		for _, r := range got {
			if r.Offset >= int64(len(sent.Records)) || string(r.Value) != string(sent.Records[r.Offset].Value) {
				return fmt.Errorf("consumed %q at offset %d", r.Value, r.Offset)
			}
		}
		if len(got) < len(sent.Records) {
			return fmt.Errorf("consumed %d records of %d", len(got), len(sent.Records))
		}
		return nil
	}
}

// refused has the client try to produce until it reports the reason. Some clients return an error,
// and others log it and keep trying.
func refused(login agent.Login, reason *regexp.Regexp) feature {
	return func(ctx context.Context, tr trial) error {
		job := tr.produceAs(login)
		job.Impatient = true
		r, err := start(tr.client, job, nil)
		if err != nil {
			return err
		}
		defer r.kill()
		var said string
		err = until(ctx, func() error {
			ended := r.ended()
			if said = fmt.Sprint(r.stderr.String(), ended); ended == nil && !reason.MatchString(said) {
				return errors.New("the client neither ended nor reported the reason")
			}
			return nil
		})
		if err != nil || !reason.MatchString(said) {
			return errors.Join(err, fmt.Errorf("want %q in: %s", reason, tail(said)))
		}
		return nil
	}
}
