package agent

import (
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Franz returns a franz-go client with the login.
func (l Login) Franz(opts ...kgo.Opt) (*kgo.Client, error) {
	cfg, err := l.tlsConfig()
	if err != nil {
		return nil, err
	}
	if cfg != nil {
		opts = append(opts, kgo.DialTLSConfig(cfg))
	}
	switch l.Mechanism {
	case ScramSHA256:
		opts = append(opts, kgo.SASL(scram.Auth{User: l.User, Pass: l.Secret}.AsSha256Mechanism()))
	case ScramSHA512:
		opts = append(opts, kgo.SASL(scram.Auth{User: l.User, Pass: l.Secret}.AsSha512Mechanism()))
	case Plain:
		opts = append(opts, kgo.SASL(plain.Auth{User: l.User, Pass: l.Secret}.AsMechanism()))
	case OAuthBearer:
		opts = append(opts, kgo.SASL(oauth.Auth{Token: l.Secret}.AsMechanism()))
	}
	return kgo.NewClient(opts...)
}
