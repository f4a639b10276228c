package auth

import "strings"

// LocalPrefix begins a superuser's name that only the cluster's own logins have. With UserPrefix, an account
// of a token issuer or a certificate of another CA would be that superuser too.
const LocalPrefix = "Local:"

// Local reports whether the cluster itself has issued the caller's credential: a password, or a certificate of
// the built-in CA. A caller without a mechanism is anonymous, or one that a node has made up or stored.
func (c *Caller) Local() bool {
	switch c.Mechanism {
	case "", Plain, ScramSHA256, ScramSHA512:
		return true
	case Certificate:
		return c.BuiltInCA
	}
	return false
}

// IsSuperUser reports whether an entry of --super-users names the caller.
func (c *Caller) IsSuperUser(entry string) bool {
	if name, local := strings.CutPrefix(entry, LocalPrefix); local {
		return c.Local() && c.Is(UserPrefix+name)
	}
	return c.Is(entry)
}
