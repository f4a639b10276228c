package agent

import (
	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

// saramaLogin adds the login to c.
func saramaLogin(c *sarama.Config, l Login) (err error) {
	if c.Net.TLS.Config, err = l.tlsConfig(); c.Net.TLS.Config == nil {
		return err
	}
	c.Net.TLS.Enable = true
	sasl := &c.Net.SASL
	sasl.Enable, sasl.Mechanism = l.Mechanism != "", sarama.SASLMechanism(l.Mechanism)
	sasl.User, sasl.Password, sasl.TokenProvider = l.User, l.Secret, saramaToken(l.Secret)
	sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if l.Mechanism == ScramSHA256 {
			return &saramaScram{hash: scram.SHA256}
		}
		return &saramaScram{hash: scram.SHA512}
	}
	return nil
}

type saramaToken string

func (t saramaToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// saramaScram is one SCRAM exchange, which sarama leaves to its caller.
type saramaScram struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

func (s *saramaScram) Begin(user, password, authzID string) error {
	client, err := s.hash.NewClient(user, password, authzID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}
