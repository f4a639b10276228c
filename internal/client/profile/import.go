package profile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/base/filekind"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// importer removes each setting that it uses.
type importer struct {
	values map[string]string
	given  *Profile
	Profile
}

var (
	connectionSetting = regexp.MustCompile(`^([a-z0-9-]+\.)*(sasl|ssl|security|enable\.ssl|schema\.registry|basic\.auth)\.[a-z0-9.-]+$`)
	placeholder       = regexp.MustCompile(`^(\$\{.+\}|\{\{.+\}\})$`)
	quoted            = regexp.MustCompile(`^(".*"|'.*')$`)
	plainAddress      = regexp.MustCompile(`^(?:\w+://)?([\w.:%\[\]-]+)$`)
)

// Import reads the properties file of a Java or librdkafka client. It skips what the caller is going to
// replace with the settings in given, and returns the names of the other connection settings that it cannot use.
func Import(file string, given *Profile) (p Profile, ignored []string, err error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return p, nil, err
	}
	if p, ignored, err = importProperties(data, given); err != nil {
		return p, nil, fmt.Errorf("%s: %w", file, cmp.Or(filekind.ClientProperties.Check(data), err))
	}
	for _, name := range p.files() { // clients resolve a relative name in their working directory
		if _, err := os.Stat(*name); err != nil && filepath.IsLocal(*name) && !strings.HasPrefix(*name, "~") {
			*name = filepath.Join(filepath.Dir(file), *name)
		}
	}
	return p, ignored, nil
}

func importProperties(data []byte, given *Profile) (Profile, []string, error) {
	values, err := parseProperties(data)
	if err != nil {
		return Profile{}, nil, err
	}
	in := importer{values: values, given: given}
	first, _, _ := strings.Cut(values["schema.registry.url"], ",")
	if u, err := url.Parse(strings.TrimSpace(first)); err == nil && u.Host != "" {
		in.Registry.URL = u.String()
		in.take("schema.registry.url")
	}
	err = errors.Join(in.brokers(), in.security())
	return in.Profile, in.unused(), err
}

// take returns the first of some synonyms that has a value.
func (in *importer) take(names ...string) (value string) {
	for _, name := range names {
		value = cmp.Or(value, in.values[name])
		delete(in.values, name)
	}
	return value
}

func (in *importer) unused() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(in.values)), func(name string) bool { return !connectionSetting.MatchString(name) })
}

func (in *importer) brokers() error {
	if len(in.given.Brokers)+len(in.given.HTTP) > 0 {
		return nil
	}
	for _, addr := range strings.Fields(strings.ReplaceAll(in.take("bootstrap.servers", "metadata.broker.list"), ",", " ")) {
		m := plainAddress.FindStringSubmatch(addr)
		if m == nil {
			return errors.New("bootstrap.servers: want HOST:PORT,... without quotes, placeholders or a comment")
		}
		if _, _, err := net.SplitHostPort(m[1]); err != nil {
			m[1] += ":9092"
		}
		in.Brokers = append(in.Brokers, m[1])
	}
	if len(in.Brokers) == 0 {
		return errors.New("it has no bootstrap.servers: add that, or give --brokers")
	}
	return nil
}

func (in *importer) security() error {
	switch protocol := in.take("security.protocol"); strings.ToUpper(protocol) {
	case "":
		if slices.ContainsFunc(in.unused(), func(name string) bool { return strings.HasPrefix(name, "sasl.") || strings.HasPrefix(name, "ssl.") }) {
			return errors.New("it has settings for TLS or a login, but no security.protocol: add security.protocol=SASL_SSL, or SSL for a client certificate")
		}
		return nil
	case "PLAINTEXT":
		return nil
	case "SSL":
		return in.tls()
	case "SASL_PLAINTEXT":
		err := in.login()
		in.Plaintext = in.given.TokenFile != "" || strings.EqualFold(cmp.Or(in.given.Mechanism, in.Mechanism), auth.Plain)
		return err
	case "SASL_SSL":
		return errors.Join(in.tls(), in.login())
	default:
		return fmt.Errorf("security.protocol %.20q: use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
}

func (in *importer) tls() error {
	if strings.EqualFold(in.values["ssl.endpoint.identification.algorithm"], "https") {
		in.take("ssl.endpoint.identification.algorithm")
	}
	trusted, trustErr := in.store("ssl.truststore", "ssl.truststore.certificates", "ssl.ca.pem")
	own, ownErr := in.store("ssl.keystore", "ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.pem", "ssl.certificate.pem")
	in.TLS, in.CA = true, cmp.Or(in.take("ssl.ca.location"), trusted)
	in.Cert, in.Key = cmp.Or(in.take("ssl.certificate.location"), own), cmp.Or(in.take("ssl.key.location"), own)
	if info, err := os.Stat(in.CA); in.CA == "probe" || err == nil && info.IsDir() && strings.HasPrefix(in.CA, "/etc/ssl/certs") {
		in.CA = "" // librdkafka's names for the system's CAs
	}
	switch {
	case trustErr != nil && in.given.CA == "":
		return fmt.Errorf("%w: save the CA as one, and give --ca; keytool -list -rfc -keystore FILE prints that of a store", trustErr)
	case ownErr != nil && in.given.Cert == "":
		return fmt.Errorf("%w: save the certificate and its key as PEM, and give --cert and --key; openssl pkcs12 -nodes -in FILE prints those of a store", ownErr)
	}
	return nil
}

// store returns the file of a Java key store or trust store, which must be PEM and not inline.
func (in *importer) store(prefix string, inline ...string) (file string, err error) {
	in.take(prefix + ".password")
	file = in.take(prefix + ".location")
	if kind := in.take(prefix + ".type"); file != "" && !strings.EqualFold(kind, "PEM") {
		err = fmt.Errorf("%s.location is of type %.10s, and a profile needs a PEM file", prefix, cmp.Or(kind, "JKS"))
	}
	for _, name := range inline {
		if in.take(name) != "" {
			err = fmt.Errorf("%s is inline, and a profile needs a PEM file", name)
		}
	}
	return file, err
}

func (in *importer) login() (err error) {
	mechanism, jaas := strings.ToUpper(in.take("sasl.mechanism", "sasl.mechanisms")), in.take("sasl.jaas.config")
	user, password := in.take("sasl.username"), in.take("sasl.password")
	if in.given.TokenFile != "" {
		return nil
	}
	if mechanism != "" && mechanism != auth.Plain && auth.HashOf(mechanism) == nil && in.given.Mechanism == "" {
		return fmt.Errorf("sasl.mechanism %.20q: use SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN; for OAUTHBEARER give --token-file", mechanism)
	}
	if user == "" && jaas != "" {
		user, password, err = jaasLogin(jaas)
	}
	in.Mechanism, in.User = mechanism, user
	if !placeholder.MatchString(password) {
		in.Password = password
	}
	switch {
	case in.given.User != "":
		return nil
	case quoted.MatchString(user):
		return errors.New("sasl.username is in quotes, which would be part of the name: remove them, also from sasl.password")
	case err == nil && (user == "" || placeholder.MatchString(user) || in.Password == ""):
		return errors.New("the user or the password is missing, or is a placeholder: set sasl.jaas.config, or sasl.username and sasl.password, or give --user with --password-stdin")
	}
	return err
}
