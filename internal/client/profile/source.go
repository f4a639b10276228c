package profile

import (
	"errors"
	"strings"
)

// MSKIAM is the mechanism of Amazon MSK's IAM login.
const MSKIAM = "AWS_MSK_IAM"

// ReadSource is like Read for a mirror's source. It also accepts MSKIAM, which the caller must add to the client.
func ReadSource(name string) (Profile, error) {
	return read(name, func(p *Profile) error {
		switch p.Mechanism = strings.ToUpper(p.Mechanism); {
		case p.Mechanism != MSKIAM:
			return p.validate()
		case p.User+p.Password+p.TokenFile+p.Cert+p.Key != "":
			return errors.New(MSKIAM + " uses the node's AWS credentials: remove the user, password, token and certificate")
		case !p.TLS && p.CA == "":
			return errors.New(MSKIAM + " needs TLS, because its login can be replayed: add tls: true")
		}
		return nil
	})
}
