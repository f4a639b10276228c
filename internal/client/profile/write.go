package profile

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf16"

	"go.yaml.in/yaml/v4"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// Files in a directory of client settings.
const (
	FileName     = "profile.yaml"
	CAFile       = "ca.pem"
	EtcdCertFile = "etcd.pem"

	librdkafkaFile = "librdkafka.conf"
	javaFile       = "java.properties"
	etcdctlFile    = "etcdctl.env"
	// The schema registry's settings have files of their own, because librdkafka refuses unknown ones.
	registryFile     = "schema-registry.conf"
	javaRegistryFile = "schema-registry.properties"
)

// WriteDir writes the settings of each kind of client, for a user with a password or a
// certificate. The profile's files must have absolute names.
func (p Profile) WriteDir(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if strings.ContainsAny(p.User+p.Password, "\r\n") {
		return errors.New("the user name or password has a line break, which client settings can't hold")
	}
	if p.User != "" {
		p.Mechanism = cmp.Or(p.Mechanism, auth.ScramSHA512)
	}
	files := map[string]string{librdkafkaFile: p.librdkafka(), javaFile: p.java()}
	if p.EtcdCert != "" {
		files[etcdctlFile] = p.etcdctl()
	}
	if len(p.HTTP) > 0 {
		files[registryFile], files[javaRegistryFile] = p.registrySettings()
	}
	for name, text := range files {
		if err := pki.WriteFile(filepath.Join(dir, name), []byte(text)); err != nil {
			return err
		}
	}
	for _, file := range p.files() { // so that the directory can be copied
		if filepath.Dir(*file) == dir {
			*file = filepath.Base(*file)
		}
	}
	text, err := yaml.Marshal(p)
	if err != nil {
		return err
	}
	return pki.WriteFile(filepath.Join(dir, FileName), text)
}

// RemoveDir removes what WriteDir wrote.
func RemoveDir(dir string) (err error) {
	for _, name := range []string{FileName, librdkafkaFile, javaFile, registryFile, javaRegistryFile, etcdctlFile, EtcdCertFile} {
		if failed := os.Remove(filepath.Join(dir, name)); !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

func (p Profile) protocol() string {
	if p.User != "" {
		return "SASL_SSL"
	}
	return "SSL"
}

// lines formats pairs of a name and a value, but for empty values.
func lines(format string, escape func(string) string, pairs ...string) string {
	var text strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			fmt.Fprintf(&text, format, pairs[i], escape(pairs[i+1]))
		}
	}
	return text.String()
}

func (p Profile) librdkafka() string {
	return lines("%s=%s\n", strings.Clone,
		"bootstrap.servers", strings.Join(p.Brokers, ","), "security.protocol", p.protocol(), "ssl.ca.location", p.CA,
		"ssl.endpoint.identification.algorithm", "https", "ssl.certificate.location", p.Cert, "ssl.key.location", p.Key,
		"sasl.mechanism", p.Mechanism, "sasl.username", p.User, "sasl.password", p.Password)
}

// java relies on a certificate file that also holds the key.
func (p Profile) java() string {
	var jaas, keystore string
	if p.User != "" {
		module, quote := "scram.ScramLoginModule", strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
		if p.Mechanism == auth.Plain {
			module = "plain.PlainLoginModule"
		}
		jaas = fmt.Sprintf(`org.apache.kafka.common.security.%s required username="%s" password="%s";`, module, quote(p.User), quote(p.Password))
	}
	if p.Cert != "" {
		keystore = "PEM"
	}
	return lines("%s=%s\n", escapeProperty,
		"bootstrap.servers", strings.Join(p.Brokers, ","), "security.protocol", p.protocol(), "ssl.truststore.type", "PEM", "ssl.truststore.location", p.CA,
		"ssl.keystore.type", keystore, "ssl.keystore.location", p.Cert, "sasl.mechanism", p.Mechanism, "sasl.jaas.config", jaas)
}

// registrySettings returns those of the built-in schema registry, for Confluent's Python client and for its Java client.
func (p Profile) registrySettings() (python, java string) {
	var urls []string
	for _, addr := range p.HTTP {
		urls = append(urls, "https://"+strings.TrimSuffix(strings.TrimPrefix(addr, "https://"), "/")+"/registry")
	}
	var login, source, keystore string
	if p.User != "" {
		login, source = p.User+":"+p.Password, "USER_INFO"
	}
	if p.Cert != "" {
		keystore = "PEM"
	}
	python = lines("%s=%s\n", strings.Clone,
		"url", strings.Join(urls, ","), "basic.auth.user.info", login, "ssl.ca.location", p.CA, "ssl.certificate.location", p.Cert, "ssl.key.location", p.Key)
	java = lines("%s=%s\n", escapeProperty,
		"schema.registry.url", strings.Join(urls, ","), "basic.auth.credentials.source", source, "basic.auth.user.info", login,
		"schema.registry.ssl.truststore.type", "PEM", "schema.registry.ssl.truststore.location", p.CA,
		"schema.registry.ssl.keystore.type", keystore, "schema.registry.ssl.keystore.location", p.Cert)
	return python, java
}

// escapeProperty writes a value for java.util.Properties, which reads Latin-1.
func escapeProperty(value string) string {
	var text strings.Builder
	for _, unit := range utf16.Encode([]rune(value)) {
		if unit < ' ' || unit > '~' || unit == '\\' {
			fmt.Fprintf(&text, `\u%04x`, unit)
		} else {
			text.WriteByte(byte(unit))
		}
	}
	return text.String()
}

func (p Profile) etcdctl() string {
	return lines("export %s='%s'\n", strings.NewReplacer(`'`, `'\''`).Replace,
		"ETCDCTL_ENDPOINTS", strings.Join(p.EtcdEndpoints, ","), "ETCDCTL_CACERT", p.CA, "ETCDCTL_CERT", p.EtcdCert, "ETCDCTL_KEY", p.EtcdCert)
}
