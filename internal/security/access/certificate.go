package access

import (
	"cmp"
	"errors"

	"github.com/raftsman/raftsman/internal/security/auth"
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
	case auth.CheckUserName(name) != nil: // only the spelling of 0.2.0 may be a valid name
		name = from.Subject
	default:
		alias = auth.UserPrefix + from.Subject
	}
	c := from.Caller(auth.UserPrefix+name, auth.Certificate)
	c.Alias, c.Expires = alias, from.NotAfter
	c.BuiltInCA = g.opts.BuiltInCA && from.ClusterCA
	if name != subject && !g.opts.CommonName && (g.Bans(auth.UserPrefix+subject) || g.Bans(auth.UserPrefix+from.Subject)) {
		return c, errors.New("the certificate's subject is in this node's deny file")
	}
	if !matched {
		return c, errors.New("no rule in --tls-principal-mapping-rules matches the certificate's subject")
	}
	return c, auth.CheckUserName(name)
}
