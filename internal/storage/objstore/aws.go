package objstore

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/raftsman/raftsman/internal/dial"
	"github.com/raftsman/raftsman/internal/pki/publicca"
	"github.com/raftsman/raftsman/internal/textio"
)

// This file finds the endpoint, the region and the credentials where the AWS CLI does.

// awsProfile is the selected profile of the shared configuration files.
type awsProfile struct {
	name     string
	explicit bool // named by AWS_PROFILE
	file     string
	values   map[string]string // nil if the file lacks the profile
	// unreadable is why a file that the user has asked for was skipped.
	unreadable error

	processTimeout time.Duration
}

var awsSyntax = ini.LoadOptions{AllowNestedValues: true, InsensitiveKeys: true, SpaceBeforeInlineComment: true}

// awsSettings returns a section's values. In an indented section the parser nests the keys that
// follow an empty value, so nested keys count too, except those of a service.
func awsSettings(section *ini.Section) map[string]string {
	values := section.KeysHash()
	for _, key := range section.Keys() {
		for _, nested := range key.NestedValues() {
			name, value, _ := strings.Cut(nested, "=")
			if name = strings.ToLower(strings.TrimSpace(name)); values[name] == "" && name != "endpoint_url" && name != "region" {
				values[name] = strings.TrimSpace(value)
			}
		}
	}
	return values
}

// awsFile returns the path in an environment variable, or else that of a file in ~/.aws.
func awsFile(variable, name string) string {
	home, _ := os.UserHomeDir() // without one there is no such file
	return cmp.Or(textio.ExpandHome(os.Getenv(variable)), filepath.Join(home, ".aws", name))
}

func loadProfile() (p awsProfile, err error) {
	p.name = cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
	p.explicit, p.file = p.name != "default", awsFile("AWS_CONFIG_FILE", "config")
	file, err := ini.LoadSources(awsSyntax, p.file)
	if errors.Is(err, fs.ErrPermission) && (p.explicit || os.Getenv("AWS_CONFIG_FILE") != "") {
		p.unreadable = err
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return p, nil
	}
	if err != nil { // its text may quote a secret
		return p, fmt.Errorf("%s is not a readable AWS configuration file: correct or remove it", p.file)
	}
	for _, section := range file.Sections() {
		if name, ok := strings.CutPrefix(section.Name(), "profile "); ok && strings.Trim(name, ` "'`) == p.name {
			p.values = awsSettings(section)
		}
	}
	if other := p.values; !p.explicit && file.HasSection(p.name) {
		p.values = awsSettings(file.Section(p.name))
		for key, value := range other {
			p.values[key] = cmp.Or(p.values[key], value)
		}
	}
	if p.values == nil {
		return p, nil
	}
	for _, nested := range file.Section("services " + p.values["services"]).Key("s3").NestedValues() {
		if key, value, _ := strings.Cut(nested, "="); strings.TrimSpace(key) == "endpoint_url" {
			p.values["endpoint_url"] = strings.TrimSpace(value)
		}
	}
	return p, nil
}

func envTrue(name string) bool { return strings.EqualFold(os.Getenv(name), "true") }

func (p awsProfile) endpoint() string {
	if envTrue("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS") {
		return ""
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), p.values["endpoint_url"])
}

func (p awsProfile) region() string {
	return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), p.values["region"])
}

// transport trusts the configured CA bundle in addition to the system's CAs.
func (p awsProfile) transport(secure bool) (*http.Transport, error) {
	t, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	t.DialContext = dial.WithNetwork(dial.TCP(30 * time.Second))
	t.MaxIdleConnsPerHost = maxCalls
	t.ResponseHeaderTimeout = 0 // stallGuard has one that grows with the object
	bundle := cmp.Or(os.Getenv("AWS_CA_BUNDLE"), p.values["ca_bundle"])
	if !secure {
		return t, nil
	}
	if bundle == "" {
		system, _ := x509.SystemCertPool() // nil after an error
		t.TLSClientConfig.RootCAs = publicca.Fallback(cmp.Or(t.TLSClientConfig.RootCAs, system))
		return t, nil
	}
	pem, err := os.ReadFile(textio.ExpandHome(bundle))
	if err != nil {
		return nil, fmt.Errorf("read the CA bundle: %w; correct AWS_CA_BUNDLE or the profile's ca_bundle", err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no PEM certificate: correct AWS_CA_BUNDLE or the profile's ca_bundle", bundle)
	}
	t.TLSClientConfig.RootCAs = roots
	return t, nil
}

// credentialSource is one place that may have credentials.
type credentialSource struct {
	name string
	credentials.Provider
	required bool // the user has configured it, so its failure is an error
}

func (s credentialSource) keyPair(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := s.RetrieveWithCredContext(cc)
	if ini.IsErrDelimiterNotFound(err) || ini.IsErrEmptyKeyName(err) { // they quote the line
		err = errors.New("the file has a malformed line")
	}
	if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
		err = errors.New("key id or secret key not set")
	}
	return v, err
}

const roleTimeout = 5 * time.Second

// sources lists the places in the order in which they count.
func (p awsProfile) sources(transport http.RoundTripper) ([]credentialSource, error) {
	id, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	if id+secret != "" && (id+os.Getenv("AWS_ACCESS_KEY") == "" || secret+os.Getenv("AWS_SECRET_KEY") == "") { // the older names
		return nil, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both, or neither")
	}
	all := []credentialSource{
		{name: "AWS_ACCESS_KEY_ID", Provider: &credentials.EnvAWS{}},
		{name: "MINIO_ACCESS_KEY", Provider: &credentials.EnvMinio{}},
	}
	for _, s := range all {
		if _, err := s.keyPair(nil); err == nil {
			return all, nil
		}
	}
	if own, err := p.identity(); err != nil {
		return nil, err
	} else if own != nil {
		return append(all, *own), nil
	}
	all = append(all, credentialSource{name: "profile " + p.name, Provider: &credentials.Static{}}) // for the list of failures
	platform := cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
	if platform != "" || !p.explicit && !envTrue("AWS_EC2_METADATA_DISABLED") {
		role := &credentials.IAM{Client: &http.Client{Timeout: roleTimeout, Transport: transport}}
		if platform == "" {
			role.Endpoint = strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		} else {
			role.Client.Timeout += dial.LookupAllowance // STS has a name, and minio-go takes no context here
		}
		all = append(all, credentialSource{"the machine's role", role, platform != ""})
	}
	return all, nil
}
