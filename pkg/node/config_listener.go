package node

import (
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// KafkaListener is a port for Kafka clients.
type KafkaListener struct {
	// Name tells listeners apart: a client learns of each node the address
	// of the listener with the name that it came through. Unique on a node.
	Name string
	// Addr is where to listen, HOST:PORT.
	Addr string
	// Advertise is the HOST:PORT that clients are told. Empty is the bound
	// address, or with a wildcard address (0.0.0.0) the same as "auto": this
	// host's first IPv4 address that is not loopback, with the bound port.
	// Port 0 stands for the bound port.
	Advertise string
	// Security is ListenerTLS, ListenerSASLPlaintext or ListenerPlaintext. The default is ListenerTLS
	// on a secured node, and ListenerPlaintext without security or with Security.AllowPlaintext.
	Security string
	// Mechanisms are the SASL mechanisms that are offered without TLS, separated by commas, such as
	// "PLAIN,OAUTHBEARER". If it names no variant of SCRAM, both are offered too.
	Mechanisms string
}

// What a listener of a secured node requires, for KafkaListener.Security. All of them also accept TLS.
const (
	ListenerTLS           = "tls"            // TLS and a login
	ListenerSASLPlaintext = "sasl-plaintext" // a login
	ListenerPlaintext     = "plaintext"      // nothing: a client that does not log in is User:ANONYMOUS
)

// flag is the one that sets the listener's address.
func (l KafkaListener) flag() string {
	if l.Name == DefaultListener {
		return "--kafka-addr"
	}
	return "--kafka-listener " + l.Name
}

// withoutTLS reports whether the listener is meant for clients without TLS.
func (l KafkaListener) withoutTLS() bool {
	return l.Security == ListenerSASLPlaintext || l.Security == ListenerPlaintext
}

// plaintextMechanisms returns the SASL mechanisms that the listener offers without TLS.
func (l KafkaListener) plaintextMechanisms() []string {
	named := strings.Fields(strings.ToUpper(strings.ReplaceAll(l.Mechanisms, ",", " ")))
	if !slices.Contains(named, auth.ScramSHA256) && !slices.Contains(named, auth.ScramSHA512) {
		named = append(named, auth.ScramSHA256, auth.ScramSHA512)
	}
	slices.Sort(named)
	return slices.Compact(named)
}

func (l KafkaListener) validateSecurity(p *problems, s *Security) {
	flag := "--kafka-listener " + l.Name
	switch {
	case l.Security != "" && l.Security != ListenerTLS && !l.withoutTLS():
		p.add(flag, "security="+l.Security, "use %s, %s or %s", ListenerTLS, ListenerSASLPlaintext, ListenerPlaintext)
	case !s.Enabled && (l.Security == ListenerTLS || l.Security == ListenerSASLPlaintext):
		p.add(flag, "security="+l.Security, "it needs --secure")
	case !s.Enabled && l.Mechanisms != "":
		p.add(flag, "mechanisms="+l.Mechanisms, "it needs --secure")
	case l.Mechanisms != "" && !l.withoutTLS():
		p.add(flag, "mechanisms="+l.Mechanisms, "it needs security=%s, because every mechanism is offered over TLS", ListenerSASLPlaintext)
	}
	for _, mechanism := range l.plaintextMechanisms() {
		switch {
		case mechanism == auth.OAuthBearer && s.OAuth.JWKSURL == "":
			p.add(flag, "mechanisms="+l.Mechanisms, "%s needs --oauth-jwks-url", mechanism)
		case mechanism != auth.OAuthBearer && mechanism != auth.Plain && auth.HashOf(mechanism) == nil:
			p.add(flag, "mechanisms="+l.Mechanisms, "use %s, %s, %s or %s", auth.ScramSHA256, auth.ScramSHA512, auth.Plain, auth.OAuthBearer)
		}
	}
}
