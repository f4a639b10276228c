package agent

import (
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
)

// segmentioDialer returns a dialer with the login. kafka-go has no OAUTHBEARER.
func segmentioDialer(l Login) (*kafka.Dialer, error) {
	cfg, err := l.tlsConfig()
	if err != nil || cfg == nil {
		return kafka.DefaultDialer, err
	}
	d := &kafka.Dialer{Timeout: 10 * time.Second, TLS: cfg}
	switch l.Mechanism {
	case ScramSHA256:
		d.SASLMechanism, err = scram.Mechanism(scram.SHA256, l.User, l.Secret)
	case ScramSHA512:
		d.SASLMechanism, err = scram.Mechanism(scram.SHA512, l.User, l.Secret)
	case Plain:
		d.SASLMechanism = plain.Mechanism{Username: l.User, Password: l.Secret}
	case OAuthBearer:
		err = ErrNone
	}
	return d, err
}
