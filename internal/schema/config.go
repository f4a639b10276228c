package schema

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/publicca"
)

// Config says how to reach a registry.
type Config struct {
	URL          string // may hold USER:PASSWORD@
	User         string // for HTTP basic authentication; replaces the URL's
	PasswordFile string // read for each request
	CA           string // a PEM file; default: the system's CAs
}

// Validate checks the settings, but not the files that they name. Its errors quote no setting.
func (c Config) Validate() error {
	u, err := url.Parse(c.URL)
	switch {
	case c == Config{}:
	case c.URL == "":
		return errors.New("a registry's user, password file or CA needs the registry's URL")
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", strings.ContainsAny(u.Host+u.Path, "@,"), strings.ContainsAny(c.URL, "?#"):
		return errors.New("use one URL such as https://HOST:PORT, and put a password in --schema-registry-password-file")
	case strings.Contains(c.User, ":"):
		return errors.New("the user must not contain a colon: put the password in --schema-registry-password-file")
	case c.PasswordFile != "" && c.User == "" && u.User == nil:
		return errors.New("a password file needs --schema-registry-user")
	case c.CA != "" && u.Scheme != "https":
		return errors.New("a CA needs an https:// URL")
	}
	return nil
}

// New returns nil for the zero Config. It does not contact the registry.
func New(c Config) (*Registry, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("--schema-registry: %w", err)
	}
	if c.URL == "" {
		return nil, nil
	}
	u, _ := url.Parse(c.URL) // Validate has checked it
	api := &client{user: c.User, passwordFile: textio.ExpandHome(c.PasswordFile)}
	if c.User == "" {
		api.user = u.User.Username()
		api.password, _ = u.User.Password()
	}
	u.User = nil
	api.base = strings.TrimRight(u.String(), "/")
	if _, err := api.currentPassword(); err != nil {
		return nil, err
	}
	transport := &http.Transport{DialContext: dial.WithNetwork(dial.TCP(requestTimeout)), Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}
	if c.CA == "" && u.Scheme == "https" {
		transport.TLSClientConfig = &tls.Config{RootCAs: publicca.System()}
	} else if c.CA != "" {
		pool, err := pki.ReadPool(textio.ExpandHome(c.CA))
		if err != nil {
			return nil, fmt.Errorf("--schema-registry-ca: %w", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool}
	}
	api.timeout = requestTimeout
	api.http = &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return newRegistry(api), nil
}
