package access

import (
	"cmp"
	"errors"

	"github.com/raftsman/raftsman/internal/auth"
)

// certificateCaller names the client of a verified certificate.
func (g *Gate) certificateCaller(from Origin) (auth.Caller, error) {
	subject := cmp.Or(from.KafkaSubject, from.Subject)
	name, matched := g.opts.MappingRules.Apply(subject)
	alias := ""
	switch {
	case g.opts.CommonName:
		name = from.CommonName
	case name != subject || name == from.Subject: // there is only one spelling
	case auth.CheckUserName(name) != nil: // Java makes control characters of some BMPStrings
		name = from.Subject
	default:
		alias = auth.UserPrefix + from.Subject
	}
	c := from.Caller(auth.UserPrefix+name, auth.Certificate)
	c.Alias, c.Expires = alias, from.NotAfter
	if !matched {
		return c, errors.New("no rule in --tls-principal-mapping-rules matches the certificate's subject")
	}
	return c, auth.CheckUserName(name)
}
